"""The mutants of a source, and the source rewritten so that it holds them all (mutant schemata: Untch, Offutt, Harrold, ISSTA 1993).

Each mutant is something forgotten, as most of Reel's own bugs were:

  false    the condition of an `if`, or one operand of ||, never holds
  true     one operand of && always holds
  skip     an assignment or a call is left out

Conditions are still evaluated, so a program with no mutant switched on does what the source does. Sources are read as clang-format lays
them out, not parsed: what is not recognised gets no mutant, and what is misread does not compile.
"""

import re
import sys
from collections import Counter, namedtuple
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "harness" / "checks"))
from tree import code_only

# `name` stays the same when lines move.
Mutant = namedtuple("Mutant", "name path line kind text begin end")

AROUND = {"false": ("(static_cast<bool>(", ") && !::reel::mutation::is_on({}))"),
          "true": ("(static_cast<bool>(", ") || ::reel::mutation::is_on({}))"),
          "skip": ("::reel::mutation::is_on({}) ? void() : static_cast<void>(", ")")}
CONDITION = re.compile(r"\bif \(|\breturn |\bconst bool \w+ =")
STATEMENT = re.compile(r"(?:[;{}]\s*\n +|\n +for \([^\n{]*?\) )(?=(?:\+\+|--)\w|"
                       r"(?:std::(?:ranges::)?)?[a-z]\w*(?:(?:\.|->)\w+|\[[^\]\n]*\])*(?:\(| [-+|&]?=\s))")
# What only tells an observer, and what is legal either way.
TELLS = re.compile(r"\s*(?:(?:note|mark|static_assert)\(|[\w.]*notes\.push_back\()")
IDLE = re.compile(r"REEL_BUGGIFY|wants_notes")
ASSERTION = re.compile(r"\bREEL_(?:ASSERT|CHECK)\(")


def outermost(code, begin):
    """The code from there up to its `;`, or to a bracket that was opened before, with blanks for what stands in brackets."""
    depth, kept = 0, []
    for at in range(begin, len(code)):
        char = code[at]
        depth -= char in ")]}"
        if depth < 0 or (depth == 0 and char == ";"):
            break
        kept.append(char if depth == 0 else " ")
        depth += char in "([{"
    return "".join(kept)


def clauses(code, begin, flat):
    """(kind, begin, end) of the operands of an expression, and of theirs."""
    if re.search(r"\?|\s=\s", flat):
        return
    if bracketed := re.fullmatch(r"(\s*!?\()\s*\)\s*", flat):
        inside = begin + len(bracketed[1])
        yield from clauses(code, inside, outermost(code, inside))
        return
    operator, kind = (" ||", "false") if " ||" in flat else (" &&", "true")
    for operand in flat.split(operator) if operator in flat else ():
        yield kind, begin, begin + len(operand)
        yield from clauses(code, begin, operand)
        begin += len(operand) + len(operator)


def conditions(code):
    for match in CONDITION.finditer(code):
        begin, is_if = match.end(), match[0] == "if ("
        flat = outermost(code, begin)
        if is_if and code[begin + len(flat)] == ";":
            begin += len(flat) + 1
            flat = outermost(code, begin)
        end = begin + len(flat)
        if is_if and TELLS.match(code, end + 1):
            continue
        if is_if and not re.search(r" \|\||\s=\s", flat):
            yield "false", begin, end
        yield from clauses(code, begin, flat)


def statements(code):
    for match in STATEMENT.finditer(code):
        begin = match.end()
        end = begin + len(outermost(code, begin))
        if code[end] == ";" and not TELLS.match(code, begin):
            yield "skip", begin, end


def mutants_of(path, text):
    """In the order of the source, each before those inside of it."""
    code = code_only(text)
    asserted = [range(match.end(), match.end() + len(outermost(code, match.end()))) for match in ASSERTION.finditer(code)]
    found, seen = [], Counter()
    for kind, begin, end in sorted([*conditions(code), *statements(code)], key=lambda each: (each[1], -each[2])):
        if IDLE.search(code, begin, end) or any(begin in span for span in asserted):
            continue
        words = " ".join(text[begin:end].split())
        seen[kind, words] += 1
        line = text.count("\n", 0, end - len(text[begin:end].lstrip())) + 1
        found.append(Mutant(f"{path} {kind} {seen[kind, words]} {words}", path, line, kind, words, begin, end))
    return found


def rewritten(text, mutants, first):
    """With a switch for each of mutants_of(), numbered from `first` on. Lines keep their numbers."""
    insertions = []
    for number, mutant in enumerate(mutants, first):
        before, behind = (part.format(number) for part in AROUND[mutant.kind])
        insertions += [(mutant.begin, number, before), (mutant.end, -number, behind)]
    parts, done = ['#include "fuzz/mutation/switches.h"\n#line 1\n'], 0
    for at, _, inserted in sorted(insertions):
        parts += [text[done:at], inserted]
        done = at
    return "".join([*parts, text[done:]])

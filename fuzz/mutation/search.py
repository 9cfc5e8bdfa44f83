"""Which mutants are tried in which run.

A run is played without any mutant first: it must pass, and says which mutants it meets. Of those, the ones that were tried least get
their turn; so a rare place has every run that reaches it. A mutant begins alone. The more runs it has survived, the more others it shares
one with, and a group that fails is halved (group testing: Dorfman, 1943). Only a run with nothing else switched on counts as finding it.
Mutants of one group may hide each other: groups are drawn anew for each run.
"""

import random
from collections import namedtuple

GROUP_MAX = 24

# `verdict`: who objected, or None. `met`: numbers of the mutants that decided something, or would have if they were on.
Played = namedtuple("Played", "verdict met")


def groups_for(run, met, survived, count):
    """Up to `count` lists of mutants. survived: {mutant: runs}, of those that are still looked for."""
    waiting = sorted(mutant for mutant in met if mutant in survived)
    random.Random(run).shuffle(waiting)
    waiting.sort(key=survived.get)
    groups = []
    while waiting and len(groups) < count:
        size = min(GROUP_MAX, 1 + 2 * survived[waiting[0]])
        groups.append(waiting[:size])
        del waiting[:size]
    return groups


def verdicts(play, group):
    """{mutant: verdict, or None if it survived}; nothing of one that others kept the run away from. play(mutants) -> Played."""
    played = play(group)
    met = [mutant for mutant in group if mutant in played.met]
    if played.verdict is None or len(met) <= 1:
        return dict.fromkeys(met, played.verdict)
    half = len(met) // 2
    return verdicts(play, met[:half]) | verdicts(play, met[half:])

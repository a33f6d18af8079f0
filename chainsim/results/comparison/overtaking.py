"""Finds related transactions whose order the faults have swapped, to explain a changed outcome.

A scenario is run without faults (*undisturbed*) and with them (*disturbed*). A ``Pair`` holds both
outcomes of one planned transaction (a *step*) or trade, including its position in each chain. Pairs
are related if they share a *key*, such as an account.

The ``swapped_by_`` functions decide whether a Byzantine leader caused a swap. Their ``slow`` came
first without faults, and ``fast`` overtook it.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property, partial
from itertools import accumulate
from operator import attrgetter
from typing import Final

from chainsim.results.comparison.pairs import Pair
from chainsim.results.history.run_history import History
from chainsim.results.values.changes import Cause
from nodes.byzantine.behaviours.spend_twice import SpendTwice
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.refusal_causes import Key

_UNDISTURBED: Final = attrgetter("undisturbed.position")
_DISTURBED: Final = attrgetter("disturbed.position")


class _Sequence:
    """The steps and deals on one key, in the order of the run without faults."""

    def __init__(self, pairs: Iterable[Pair]) -> None:
        ordered = sorted(pairs, key=_UNDISTURBED)
        self.positions: Final[list[int]] = list(map(_UNDISTURBED, ordered))
        self.last: Final = list(accumulate(ordered, partial(max, key=_DISTURBED)))
        """For each prefix, the pair that came last in the run with faults."""
        self.first: Final = list(accumulate(ordered[::-1], partial(min, key=_DISTURBED)))[::-1]
        """For each suffix, the pair that came first in the run with faults."""


class Overtaking:
    """An index of pairs by the keys that they affect. It is built by the first query."""

    def __init__(self, pairs: Sequence[Pair], keys_of: Callable[[Pair], Iterable[Key]]) -> None:
        self._pairs: Final = pairs
        self._keys_of: Final = keys_of

    def fell_behind(self, pair: Pair, keys: Iterable[Key]) -> list[Pair]:
        """Pairs that precede ``pair`` only in the run without faults; at most one for each key."""
        slowest = (
            sequence.last[count - 1]
            for sequence in self._sequences_of(keys)
            if (count := bisect_left(sequence.positions, pair.undisturbed.position))
        )
        return [other for other in slowest if _DISTURBED(other) > _DISTURBED(pair)]

    def got_ahead(self, pair: Pair, keys: Iterable[Key]) -> list[Pair]:
        """Pairs that precede ``pair`` only in the run with faults; at most one for each key."""
        fastest = (
            sequence.first[count]
            for sequence in self._sequences_of(keys)
            if (count := bisect_right(sequence.positions, pair.undisturbed.position))
            < len(sequence.first)
        )
        return [other for other in fastest if _DISTURBED(other) < _DISTURBED(pair)]

    def _sequences_of(self, keys: Iterable[Key]) -> list[_Sequence]:
        return [self._sequences[key] for key in keys if key in self._sequences]

    @cached_property
    def _sequences(self) -> dict[Key, _Sequence]:
        by_key = defaultdict(list)
        for pair in self._pairs:
            for key in dict.fromkeys(self._keys_of(pair)):
                by_key[key].append(pair)
        return {key: _Sequence(pairs) for key, pairs in by_key.items()}


def swapped_by_split(
    slow: Pair, fast: Pair, history: History, faults: Sequence[Fault]
) -> Cause | None:
    """Return the leader as the cause if it swapped two payments of one payer by a double spend.

    In that attack (``SpendTwice``), the leader proposes two versions of a block, with one payment
    in each. The payments are swapped if the version with ``fast`` is decided.
    """
    proposed_us = fast.row.batch.proposed_us if fast.row and fast.row.batch else None
    if proposed_us is None or slow.step.party != fast.step.party:
        return None
    due_us = max(slow.step.at_us, fast.step.at_us)
    by_index = dict(enumerate(faults))
    for period in history.faults:
        fault = by_index.get(period.index)
        if not (isinstance(fault, ByzantineFault) and fault.behaviour == SpendTwice.NAME):
            continue
        if not all(fault.selects(pair.step.party, pair.step.type) for pair in (slow, fast)):
            continue
        leader = history.leader_before(proposed_us + 1)
        # ``deeds`` says whether and when one Byzantine node attacked in this period.
        for deeds in period.deeds or ():
            is_during = due_us <= (deeds.last_us or 0) and (deeds.first_us or 0) <= proposed_us
            if deeds.node == leader and deeds.attacked and is_during:
                return Cause("reordered", leader)
    return None


def swapped_by_leader(
    slow: Pair, fast: Pair, history: History, faults: Sequence[Fault]
) -> Cause | None:
    """Blame the leader if it reordered a block, and put ``fast`` before ``slow`` in it."""
    behind, ahead = slow.row, fast.row
    if not (behind and ahead and behind.batch and behind.batch is ahead.batch):
        return None
    # If a fault made ``slow`` be sent later than ``fast``, an honest leader would swap them too.
    was_held_back = slow.is_late and (behind.sent_us or 0) > (ahead.sent_us or 0)
    proposed_us = behind.batch.proposed_us
    if was_held_back or proposed_us is None or (behind.position or ()) <= (ahead.position or ()):
        return None
    leader, by_index = history.leader_before(proposed_us + 1), dict(enumerate(faults))
    for period in (period for period in history.faults if leader in period.nodes):
        fault = by_index.get(period.index)
        if isinstance(fault, ByzantineFault) and (fault.traits.REORDERS or fault.arranges_blocks()):
            active = history.at_site(period, leader, hits_both=fault.hits_both_sites)
            if proposed_us in active:
                return Cause("reordered", leader)
    return None

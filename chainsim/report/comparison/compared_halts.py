"""Finds the halts of the network that a change removed, added, shortened or lengthened.

Two runs are compared: one *before* and one *after* a change of settings. An *outage* is a time in
which a run's network served no requests. Outages of the two runs that overlap count as one *halt*.
"""

from collections.abc import Iterator, Sequence

import msgspec

from chainsim.report.wording.variants.remedy import bounded
from chainsim.results.judging.remedy import DELAY_TOLERANCE_US, TOLERANCE
from chainsim.results.values.service.periods import Outage
from chainsim.support.text.moments import Clock
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration


class Halt(msgspec.Struct, frozen=True, kw_only=True):
    """Outages of two runs that overlap in time, with their total length in each run."""

    from_us: int
    before_us: int
    after_us: int
    before_at_least: bool
    """Whether ``before_us`` is only a lower bound, because an outage lasted to the run's end."""
    after_at_least: bool
    """Whether ``after_us`` is only a lower bound."""


def changed_halts(before: Sequence[Outage], after: Sequence[Outage]) -> tuple[Halt, ...]:
    """The halts whose length differs by more than the tolerance for delays, the largest first."""
    halts = []
    for old, new in _group_overlapping_outages(before, after):
        halt = Halt(
            from_us=(old or new)[0].from_us,
            before_us=sum(outage.length_us for outage in old),
            after_us=sum(outage.length_us for outage in new),
            before_at_least=not all(outage.is_over for outage in old),
            after_at_least=not all(outage.is_over for outage in new),
        )
        shorter_us, longer_us = sorted((halt.before_us, halt.after_us))
        tolerance_us = max(DELAY_TOLERANCE_US, int(TOLERANCE * shorter_us))
        # An outage that never ended may turn out to be the longer one.
        is_open = halt.before_at_least if halt.before_us == shorter_us else halt.after_at_least
        if not is_open and longer_us - shorter_us > tolerance_us:
            halts.append(halt)
    return tuple(sorted(halts, key=lambda halt: -abs(halt.after_us - halt.before_us)))


def _group_overlapping_outages(
    before: Sequence[Outage], after: Sequence[Outage]
) -> list[tuple[list[Outage], list[Outage]]]:
    """Groups the outages that overlap in time, as (outages before, outages after)."""
    outages = [(0, outage) for outage in before] + [(1, outage) for outage in after]
    groups: list[tuple[list[Outage], list[Outage]]] = []
    until_us = 0
    for side, outage in sorted(outages, key=lambda pair: pair[1].from_us):
        if outage.from_us >= until_us:
            groups.append(([], []))
        groups[-1][side].append(outage)
        until_us = max(until_us, outage.until_us)
    return groups


def halt_sentences(halts: Sequence[Halt], clock: Clock) -> Iterator[str]:
    """Yields a sentence without a full stop for each kind of change, such as "The change removed
    the halt of 5 min at 10:00"."""
    by_verb: dict[str, list[str]] = {}
    for halt in halts:
        start = clock.at(halt.from_us)
        before = bounded(long_duration(halt.before_us), halt.before_at_least)
        after = bounded(long_duration(halt.after_us), halt.after_at_least)
        if not halt.after_us:
            by_verb.setdefault("removed", []).append(f"the halt of {before} at {start}")
        elif not halt.before_us:
            by_verb.setdefault("added", []).append(f"a halt of {after} at {start}")
        else:
            verb = "shortened" if halt.after_us < halt.before_us else "lengthened"
            by_verb.setdefault(verb, []).append(f"the halt at {start} from {before} to {after}")
    for verb, phrases in by_verb.items():
        yield f"The change {verb} {join_with_and(first_few(phrases))}"

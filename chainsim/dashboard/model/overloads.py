"""Dates the overloads that the dashboard shows, in agreement with the run's summary.

A *spell* is the time from when a backlog began to grow until it had cleared. The service is
*saturated* while an exhausted resource makes requests late, which begins only some way into a
spell. An *overload* is an unbroken time of either. Intervals are (from, until), and one that still
lasts ends at ``NEVER_US``.
"""

from collections.abc import Sequence

from chainsim.results.values.load_stages import BacklogSpell
from chainsim.results.values.service.periods import Service
from chainsim.results.values.spans import NEVER_US, Spans


def as_in_summary(
    live: Sequence[tuple[int, int]], final: Sequence[BacklogSpell]
) -> list[tuple[int, int]]:
    """The spells of a finished run. The summary has hindsight, so its ``final`` spells replace the
    ``live`` ones that they overlap. It dates only those of loads with stages."""
    known = Spans.merged(map(_interval, final))
    others = [spell for spell in live if not known.within(*spell)]
    return others + [_interval(spell) for spell in final if not spell.is_due_to_faults]


def _interval(spell: BacklogSpell) -> tuple[int, int]:
    return spell.from_us, spell.cleared_us or NEVER_US


def with_saturation(spells: Sequence[tuple[int, int]], service: Service) -> list[tuple[int, int]]:
    """The overloads that follow from the spells and from the service's periods, in order."""
    intervals = list(spells)
    for period in service.periods:
        if period.state == "saturated":
            is_last = period is service.periods[-1]
            intervals.append((period.from_us, NEVER_US if is_last else period.until_us))
    return list(Spans.merged(intervals)) if intervals else []

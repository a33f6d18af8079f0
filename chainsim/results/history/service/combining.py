"""Makes a run's one list of outages from those that its requests met and those of its probe.

The *probe* is a second simulation of the run's faults, in which a request is always waiting. It
finds the outages that an idle run misses, but it lacks the run's load. So neither list is complete,
and their sum would count most stops twice. The rules are:

1. Outages are grouped by the fault that causes them. Groups that share an outage, or whose outages
   overlap, become one.
2. Each group counts once: with the outages of the run or of the probe, whichever were longer in
   all. A crash that an idle run notices a minute late is therefore one stop.
3. The choice doesn't hide a group's longest stop, which then takes the place of chosen outages.
4. The run's other outages, such as those of an overload, are added. Overlapping time counts once.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from operator import attrgetter, gt

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.history.service.outage_causes import OutageCause, OutageCauses
from chainsim.results.values.service.periods import (
    Outage,
    Period,
    Recurring,
    Service,
    is_clearly_longer,
    overlay,
    uncovered,
)
from chainsim.results.values.spans import Spans


@dataclass
class _Outages:
    """Some outages of one simulation."""

    listed: list[Outage] = field(default_factory=list)
    recurring: list[Recurring] = field(default_factory=list)

    def extend(self, other: _Outages) -> None:
        self.listed += other.listed
        self.recurring += other.recurring

    def longest(self) -> Outage | None:
        return max(self.listed, key=attrgetter("length_us"), default=None)


@dataclass(eq=False)
class _Group:
    """The outages that some causes led to, in the run and in the probe."""

    causes: set[OutageCause]
    run: _Outages = field(default_factory=_Outages)
    probe: _Outages = field(default_factory=_Outages)


def combine(
    run: Service, probe: Service, causes: OutageCauses, is_overloaded: Callable[[Outage], bool]
) -> Service:
    """The service with the outages of both ``run`` and ``probe``, each stop once.

    ``is_overloaded`` says whether a machine or link of the run was saturated in an outage.
    """
    groups, added = _group_by_cause(run, probe, causes, is_overloaded)
    slow = [period for period in run.periods if period.state == "saturated"]
    chosen = _Outages([*added])
    # Time that is down in any case, or that the run shows to be only slow, must not decide.
    free, estimated = ~_spans(added), ~(_spans(added) | run.spans("saturated"))
    for group in groups:
        run_us = _down_us(group.run, run, free, estimated)
        probe_us = _down_us(group.probe, run, free, estimated)
        # A limit must hold for the longest stop that real requests met, to the microsecond. The
        # probe's is kept only if the timing of its requests doesn't explain the difference.
        if run_us >= probe_us:
            chosen.extend(_with_longest(group.run, group.probe, run, is_clearly_longer))
        else:
            chosen.extend(_with_longest(group.probe, group.run, run, gt))

    impaired = overlay(slow, _periods_without_overlap(chosen.listed))
    recurring = [
        replace(each, period=part)
        for each in sorted(chosen.recurring, key=attrgetter("period.from_us"))
        for part in uncovered([each.period], impaired)
    ]
    last = [outage for outage in chosen.listed if outage.periods[-1].until_us == run.length_us]
    is_over = all(outage.is_over for outage in last)
    return Service(
        periods=tuple(overlay([Period("serving", 0, run.length_us)], impaired)),
        resumed_us=max(outage.until_us for outage in last) if last and is_over else None,
        hours=run.hours,
        lengthened_from_us=run.lengthened_from_us,
        recurring=tuple(recurring) or UNSET,
    )


def _group_by_cause(
    run: Service, probe: Service, causes: OutageCauses, is_overloaded: Callable[[Outage], bool]
) -> tuple[list[_Group], list[Outage]]:
    """Returns the groups, and the run's outages whose causes stopped nothing in the probe."""
    groups: dict[OutageCause, _Group] = {}
    probed: list[tuple[int, int, set[OutageCause]]] = []
    for outage in probe.outages():
        probed.append((outage.from_us, outage.until_us, of_outage := causes.in_probe(outage)))
        _merged_group(groups, of_outage).probe.listed.append(outage)
    for each in probe.recurring or ():
        period = each.period
        of_outage = causes.in_probe(Outage((period,), period.until_us))
        probed.append((period.from_us, period.until_us, of_outage))
        _merged_group(groups, of_outage).probe.recurring.append(each)
    probed.sort(key=lambda entry: entry[0])

    added = []
    for outage in run.outages():
        has_overload = is_overloaded(outage)
        shared = causes.in_run(outage, is_overloaded=has_overload) & groups.keys()
        if shared or not has_overload:
            first = bisect_right(probed, outage.from_us, key=lambda entry: entry[1])
            last = bisect_left(probed, outage.until_us, key=lambda entry: entry[0])
            shared.update(*(of_outage for _, _, of_outage in probed[first:last]))
        if shared:
            _merged_group(groups, shared).run.listed.append(outage)
        else:
            added.append(outage)
    return list(dict.fromkeys(groups.values())), added


def _merged_group(groups: dict[OutageCause, _Group], causes: set[OutageCause]) -> _Group:
    """Merges the groups of ``causes`` into one, and returns it. A new cause starts a group."""
    of_causes = (groups.setdefault(cause, _Group({cause})) for cause in sorted(causes))
    group, *others = dict.fromkeys(of_causes)
    for other in others:
        group.causes |= other.causes
        group.run.extend(other.run)
        group.probe.extend(other.probe)
        groups.update(dict.fromkeys(other.causes, group))
    return group


def _down_us(outages: _Outages, run: Service, free: Spans, estimated: Spans) -> tuple[int, int]:
    """The total length of ``outages`` in opening hours, and at any time. Listed outages count only
    within ``free``, and recurring ones within ``estimated``."""
    open_us = all_us = 0
    for from_us, until_us in _spans(outages.listed) & free:
        open_us += run.counted_us(from_us, until_us)
        all_us += until_us - from_us
    for each in outages.recurring:
        for from_us, until_us in estimated.between(each.period.from_us, each.period.until_us):
            open_us += each.down_us(run.counted_us(from_us, until_us))
            all_us += each.down_us(until_us - from_us)
    return open_us, all_us


def _with_longest(
    chosen: _Outages, other: _Outages, run: Service, is_longer: Callable[[int, int], bool]
) -> _Outages:
    """The ``chosen`` outages of a group, with the longest of the ``other`` simulation if that
    ``is_longer`` than all of them. Otherwise a limit on the longest outage would pass wrongly."""
    stop, longest = other.longest(), chosen.longest()
    if stop is None or not is_longer(stop.length_us, longest.length_us if longest else 0):
        return chosen
    overlapping = [outage for outage in chosen.listed if _overlap(outage, stop)]
    is_among_many = overlapping[1:] or any(_overlap(each.period, stop) for each in chosen.recurring)
    same = overlapping[0] if overlapping else longest
    others = chosen.listed
    if same and not is_among_many and (excess_us := _open_us(stop, run) - _open_us(same, run)) >= 0:
        # Both are one stop. If it was noticed at another time, it may stand for further ones too.
        others = [outage for outage in others if outage is not same]
        if not overlapping:
            others = list(_shortened(others, excess_us, run.length_us))
    return _Outages([stop, *others], chosen.recurring)


def _shortened(outages: Iterable[Outage], excess_us: int, end_us: int) -> Iterator[Outage]:
    """Takes ``excess_us`` in all from the ends of those ``outages`` that end before ``end_us``."""
    for outage in outages:
        if not excess_us or outage.until_us >= end_us:
            yield outage
            continue
        cut_us = min(excess_us, outage.length_us)
        excess_us -= cut_us
        cut = Period("serving", outage.until_us - cut_us, outage.until_us)
        if periods := tuple(uncovered(outage.periods, [cut])):
            yield Outage(periods, cut.from_us)


def _periods_without_overlap(outages: Iterable[Outage]) -> list[Period]:
    """The sorted periods of ``outages``. Where two overlap, the longer stays whole and the shorter
    is cut. They stay a microsecond apart, or they would form a stop that no simulation had."""
    periods: list[Period] = []
    for outage in sorted(outages, key=lambda outage: -outage.length_us):
        first = bisect_left(periods, outage.from_us, key=attrgetter("until_us"))
        last = bisect_right(periods, outage.until_us, key=attrgetter("from_us"))
        longer = Spans.merged((each.from_us - 1, each.until_us + 1) for each in periods[first:last])
        for part in uncovered(outage.periods, [Period("serving", *span) for span in longer]):
            insort(periods, part, key=attrgetter("from_us"))
    return periods


def _overlap(one: Outage | Period, other: Outage | Period) -> bool:
    return one.from_us < other.until_us and other.from_us < one.until_us


def _open_us(outage: Outage, run: Service) -> int:
    return run.counted_us(outage.from_us, outage.periods[-1].until_us)


def _spans(outages: Sequence[Outage]) -> Spans:
    """The times of ``outages``, up to the end of the run."""
    return Spans.merged((outage.from_us, outage.periods[-1].until_us) for outage in outages)

"""Makes a run's one list of outages from those that its requests met and those of its probe.

The *probe* is a second simulation of the run's faults, in which a request is always waiting. It
finds the outages that an idle run misses, but it lacks the run's load. So neither list is complete,
and their sum would count most stops twice. The rules are:

1. Outages are grouped by the fault that causes them. Groups that share an outage, or whose outages
   overlap, become one.
2. Each group counts once: with the outages of the run or of the probe, whichever were longer in
   all. A crash that an idle run notices a minute late is therefore one stop.
3. The choice never hides the longest stop of a group.
4. The run's other outages, such as those of an overload, are added. Overlapping time counts once.
"""

from bisect import bisect_left, bisect_right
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
    append_uncovered,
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
    free, estimated = ~_spans(added), ~(_spans(added) | run.spans("saturated"))
    for group in groups:
        # Time that counts in any case must not decide the choice.
        probe_us = _down_us(group.probe, run, free, estimated)
        # A stop that requests really met is never shortened, whereas the probe's is only a model.
        if _down_us(group.run, run, free, estimated) >= probe_us:
            chosen.extend(_with_longest(group.run, group.probe, run, is_clearly_longer))
        else:
            chosen.extend(_with_longest(group.probe, group.run, run, gt))

    outages = sorted(chosen.listed, key=attrgetter("from_us"))
    down = append_uncovered([], (period for outage in outages for period in outage.periods))
    impaired = overlay(slow, down)
    recurring = [
        replace(each, period=part)
        for each in sorted(chosen.recurring, key=attrgetter("period.from_us"))
        for part in uncovered([each.period], impaired)
    ]
    last = [outage for outage in outages if outage.periods[-1].until_us == run.length_us]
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
    is_sampled = any(_overlap(each.period, stop) for each in chosen.recurring)
    # The stop replaces the outage that is the same stop, unless it is one among many.
    same = overlapping[0] if overlapping else longest
    if same and (is_sampled or overlapping[1:] or _open_us(same, run) > _open_us(stop, run)):
        same = None
    others = (outage for outage in chosen.listed if outage is not same)
    return _Outages([stop, *_apart_from(stop, others)], chosen.recurring)


def _apart_from(stop: Outage, outages: Iterable[Outage]) -> Iterator[Outage]:
    """The parts of ``outages`` that don't touch ``stop``. Joined to it, they would make a longer
    stop than either simulation had."""
    cover = [Period("serving", stop.from_us - 1, stop.until_us + 1)]
    for outage in outages:
        if not _overlap(outage, cover[0]):
            yield outage
            continue
        for part in uncovered(outage.periods, cover):
            is_end = part.until_us == outage.periods[-1].until_us
            yield replace(outage, periods=(part,)) if is_end else Outage((part,), part.until_us)


def _overlap(one: Outage | Period, other: Outage | Period) -> bool:
    return one.from_us < other.until_us and other.from_us < one.until_us


def _open_us(outage: Outage, run: Service) -> int:
    return run.counted_us(outage.from_us, outage.periods[-1].until_us)


def _spans(outages: Sequence[Outage]) -> Spans:
    """The times of ``outages``, up to the end of the run."""
    return Spans.merged((outage.from_us, outage.periods[-1].until_us) for outage in outages)

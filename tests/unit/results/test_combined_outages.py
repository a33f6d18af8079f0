"""The outages of a run and of its probe form one list, in which each stop counts once."""

from types import SimpleNamespace

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.history.service.combining import combine
from chainsim.results.history.service.outage_causes import OutageCauses
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Period,
    Recurring,
    Service,
    overlay,
)
from chainsim.results.values.service.reasons import Reason
from scenarios.calendar.opening_hours import OpeningHours

SECOND = 1_000_000
END_S = 200


def stop(from_s, until_s, *faults, state="changing-leader"):
    reason = Reason("leader-abandoned", ("v0",), faults)
    return Period(state, round(from_s * SECOND), round(until_s * SECOND), reason=reason)


def fault(index, from_s, until_s=None):
    until_us = until_s and until_s * SECOND
    return FaultLine(
        kind="crash", nodes=("v0",), from_us=from_s * SECOND, until_us=until_us, index=index
    )


def service(*periods, **fields):
    return Service(tuple(overlay([Period("serving", 0, END_S * SECOND)], periods)), **fields)


def combined(run, probe, *faults, overloads=(), served_s=(), is_lossy=False):
    """``overloads`` are stops of the run. At ``served_s``, its requests were answered at once."""
    rows = [SimpleNamespace(sent_us=at_s * SECOND, final_us=at_s * SECOND) for at_s in served_s]
    causes = OutageCauses(faults, rows, is_lossy=is_lossy)
    return combine(run, probe, causes, lambda outage: outage.periods[0] in overloads)


def times_s(service):
    return [
        (round(outage.from_us / SECOND, 3), round(outage.until_us / SECOND, 3))
        for outage in service.outages()
    ]


@pytest.mark.parametrize("overload", [stop(3, 15), stop(120, 132)], ids=["before", "after"])
def test_an_overload_is_added_to_a_fault_that_only_the_probe_met(overload):
    result = combined(
        service(overload), service(stop(80, 84, 0)), fault(0, 80, 90), overloads=[overload]
    )
    assert result.down_us == 16 * SECOND


@pytest.mark.parametrize(
    ("met", "listed"),
    [
        (stop(21.2, 25.3, 0), (21.2, 25.3)),
        (stop(21.2, 24.5, 0), (20, 24)),
        (stop(80, 84.1, 0), (80, 84.1)),
        (stop(80, 83, 0), (20, 24)),
        (stop(100.1, 103), (20, 24)),  # The fault is over, but its validator still boots.
    ],
)
def test_a_crash_is_one_stop_with_the_times_of_the_simulation_that_lost_more(met, listed):
    assert times_s(combined(service(met), service(stop(20, 24, 0)), fault(0, 20, 100))) == [listed]


def test_a_fault_does_not_explain_a_stop_once_a_later_request_was_served():
    run, probe = service(stop(150, 153)), service(stop(20, 24, 0))
    result = combined(run, probe, fault(0, 20, 100), served_s=[120])
    assert times_s(result) == [(20, 24), (150, 153)]


@pytest.mark.parametrize(
    ("until_s", "listed"),
    [(69, [(60, 69)]), (66, [(30, 32), (60, 66)]), (63, [(10, 14), (30, 34)])],
)
def test_one_late_stop_stands_for_all_the_crashes_that_it_noticed(until_s, listed):
    run, probe = service(stop(60, until_s, 0)), service(stop(10, 14, 0), stop(30, 34, 1))
    assert times_s(combined(run, probe, fault(0, 10), fault(1, 30))) == listed


@pytest.mark.parametrize("second", [0, 1], ids=["repeated", "another"])
def test_each_period_of_a_fault_is_chosen_on_its_own(second):
    run, probe = service(stop(11, 20, 0)), service(stop(10, 14, 0), stop(50, 54, second))
    result = combined(run, probe, fault(0, 10, 30), fault(second, 50, 70))
    assert times_s(result) == [(11, 20), (50, 54)]


def test_a_harmless_fault_does_not_join_an_overload_to_a_crash():
    overload = stop(3, 15, 0)
    probe = service(stop(80, 84, 0, 1))
    result = combined(service(overload), probe, fault(0, 1), fault(1, 80, 90), overloads=[overload])
    assert times_s(result) == [(3, 15), (80, 84)]


def test_lossy_links_count_once_and_overlap_with_an_overload_once():
    overload = stop(100, 112)
    run, probe = service(stop(5, 7), overload), service(stop(20, 23), stop(110, 114))
    result = combined(run, probe, overloads=[overload], is_lossy=True)
    assert times_s(result) == [(20, 23), (100, 112), (112, 114)]


def test_a_stop_that_requests_met_stays_the_longest_among_the_probes_many():
    run = service(stop(13, 19, 0))
    probe = service(*(stop(at_s, at_s + 3.9, 0) for at_s in (10, 14, 18, 22)))
    result = combined(run, probe, fault(0, 10))
    assert times_s(result) == [(10, 13), (13, 19), (19, 21.9), (22, 25.9)]


def test_recurring_outages_leave_out_the_time_of_a_listed_or_slow_period():
    recurring = Recurring(stop(20, 120, 0), outage_us=SECOND, every_us=2 * SECOND)
    probe = service(stop(10, 11, 0), recurring=(recurring,))
    run = service(stop(50, 60, 0), stop(60, 70, state="saturated"))
    result = combined(run, probe, fault(0, 10, 120))
    assert result.down_us == result.time_us(*OUTAGE_STATES) == (1 + 10 + 80 // 2) * SECOND


@pytest.mark.parametrize(
    ("at_night", "listed"), [(stop(20, 24.1, 0), []), (stop(20, 90, 0), [(20, 90)])]
)
def test_a_stop_in_opening_hours_replaces_only_a_similar_one_at_night(at_night, listed):
    hours = OpeningHours("12:00-18:00", END_S * SECOND)
    run, probe = service(stop(100, 104, 0), hours=hours), service(at_night, hours=hours)
    assert times_s(combined(run, probe, fault(0, 20))) == [*listed, (100, 104)]


@pytest.mark.parametrize("resumed_us", [None, 203 * SECOND])
def test_the_last_outage_keeps_its_end_after_the_run(resumed_us):
    probe = service(stop(199, END_S, 0), resumed_us=resumed_us)
    assert combined(service(), probe, fault(0, 199)).outages() == probe.outages()


def test_a_summary_of_release_0_20_keeps_the_figures_of_the_simulation_that_it_chose():
    probe = service(stop(80, 87, 0), stop(90, 97, 0))
    stored = replace(service(stop(3, 15)), probe=probe, combined=UNSET)
    assert stored.measured.down_us == 14 * SECOND
    assert stored.of_longest_outage.longest_outage().length_us == 12 * SECOND

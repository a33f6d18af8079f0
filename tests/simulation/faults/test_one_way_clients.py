"""A request needs one validator, which forwards it; a result needs the replies of several."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.simulation.figures.service_runs import SECOND, impaired

pytestmark = pytest.mark.slow


def losing(senders, receivers):
    return f'{{ kind = "link", from = {senders}, to = {receivers}, loss = 1.0, at = "0s" }}'


CLIENTS = '["c1", "c2", "c3"]'
ALL_BUT_V3 = '["v0", "v1", "v2"]'


def played(faults, protocol="pbft", more=""):
    text = f"""
    schema = 6
    name = "case"
    calendar.day = "20s"
    duration = "20s"
    validators = 4
    consensus = {{ signatures = "fast", protocol = "{protocol}" }}
    workload = [{{ kind = "requests", arrivals = "even", rate = "1/s", stop = "4s" }}{more}]
    faults = [{faults}]
    """
    scenario = load_text(text, "case")
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


@pytest.mark.parametrize("protocol", ["pbft", "besu"])
def test_clients_that_reach_one_validator_are_served(protocol):
    summary = played(losing(CLIENTS, ALL_BUT_V3), protocol)
    assert (impaired(summary), summary.service.clients) == ([], ())


def test_clients_that_hear_one_validator_are_cut_off():
    [outage] = impaired(played(losing(ALL_BUT_V3, CLIENTS)))
    assert outage.reason.kind == "clients-cut-off"


def test_service_is_down_if_the_only_reachable_validator_can_forward_nothing():
    stops = '{ kind = "mangle", type = "request", from = "v3", drop = true, at = "0s" }'
    summary = played(f"{losing(CLIENTS, ALL_BUT_V3)}, {stops}")
    assert summary.figures["uptime_ppm"] < 200_000


def cut(senders, receivers):
    """A loss from 5 s to 15 s, when no request is sent."""
    return losing(senders, receivers).replace('at = "0s"', 'at = "5s", for = "10s"')


def outages_s(summary):
    return [(it.from_us // SECOND, it.until_us // SECOND) for it in summary.service.outages()]


LATE = ', { kind = "requests", arrivals = "even", rate = "1/s", start = "17s", stop = "19s" }'
ONLY_V3 = cut(CLIENTS, ALL_BUT_V3)
STOPS = 'at = "5s", for = "10s"'


@pytest.mark.parametrize(
    ("fault", "protocol", "outages"),
    [
        (cut('["v3"]', '["v0"]'), "pbft", [(5, 15)]),
        (f'{{ kind = "crash", node = "v0", {STOPS} }}', "pbft", [(5, 15)]),
        (
            f'{{ kind = "mangle", type = "request", from = "v3", drop = true, {STOPS} }}',
            "pbft",
            [(5, 15)],
        ),
        (cut('["v3"]', '["v1"]'), "pbft", []),
        (cut('["v3"]', '["v0"]'), "qbft", []),
    ],
    ids=["cut from the leader", "dead leader", "filter", "cut from a backup", "rotating leaders"],
)
def test_idle_service_is_down_if_no_request_could_reach_the_leader(fault, protocol, outages):
    assert outages_s(played(f"{ONLY_V3}, {fault}", protocol, LATE)) == outages


@pytest.mark.parametrize(("leader", "outages"), [("v0", []), ("v1", [(9, 15)])])
def test_the_path_of_a_request_is_judged_by_the_current_leader(leader, outages):
    replaced = '{ kind = "crash", node = "v0", at = "0s", for = "7s" }'
    cuts = f"{ONLY_V3}, {cut(['v3'], [leader])}".replace(STOPS, 'at = "9s", for = "6s"')
    _, *later = outages_s(played(f"{replaced}, {cuts}", more=LATE))
    assert later == outages


def test_idle_raft_is_down_if_the_only_reachable_follower_is_cut_from_the_leader():
    # Whichever of the others leads, it keeps its majority when v3 loses its link to it.
    summaries = (
        played(f"{ONLY_V3}, {cut(['v3'], [other])}", "raft", LATE) for other in ("v0", "v1", "v2")
    )
    assert sorted((5, 15) in outages_s(it) for it in summaries) == [False, False, True]


def test_clients_that_reach_enough_backups_to_replace_a_dead_leader_are_not_cut_off():
    crash = f'{{ kind = "crash", node = "v0", {STOPS} }}'
    assert outages_s(played(f"{cut(CLIENTS, ['v0', 'v1'])}, {crash}", more=LATE)) == []


@pytest.mark.parametrize(
    ("faults", "are_idle"),
    [
        ((ONLY_V3, cut(ALL_BUT_V3, CLIENTS)), [True, False]),
        ((ONLY_V3, cut(["v3"], ["v0"])), [False, False]),
        ((f'{{ kind = "mangle", type = "reply", drop = true, {STOPS} }}', ONLY_V3), [False, True]),
        ((f'{{ kind = "mangle", type = "commit", drop = true, {STOPS} }}', ONLY_V3), [False, True]),
    ],
    ids=["replies", "path to the leader", "filtered replies", "filtered votes"],
)
def test_only_the_faults_that_cause_an_idle_outage_have_an_effect(faults, are_idle):
    summary = played(", ".join(faults), more=LATE)
    assert outages_s(summary) == [(5, 15)]
    assert [bool(line.nothing) for line in summary.faults] == are_idle


def test_clients_that_hear_one_validator_are_not_said_to_be_cut_off_from_all():
    [outage] = impaired(played(losing(ALL_BUT_V3, CLIENTS)))
    assert outage.cause == "all clients are cut off from validators that they need"

"""A node with a standby site resumes there, and leaves its faults behind."""

import re

import pytest

from chainsim.runs.build import build
from tests.cases import sized
from tests.simulation.faults.two_sites import SECOND, failed_checks, fault, run, scenario
from tests.unit.cli.printed import brief_words, told

pytestmark = pytest.mark.slow

STANDBY = 'validators[0].standby={ city = "london", after = "6s" }'
POWER_CUT = fault("crash", "city:islamabad")
AMNESIA = ', mode = "amnesia"'


def moves(summary):
    return [(it.at_us / SECOND, it.node, it.city) for it in summary.highlights.moves or ()]


def no_quorum_s(summary):
    return summary.service.time_us("no-quorum") / SECOND


def partition(*groups):
    return f'{{ kind = "partition", groups = {list(groups)}, at = "5s", until = "25s" }}'


@pytest.mark.parametrize(
    ("protocol", "outage"),
    [
        ("pbft", POWER_CUT),
        ("pbft", fault("pause", "city:islamabad")),
        ("raft", fault("isolate", "city:islamabad")),
        ("qbft", partition(["v0", "v2"], ["v1", "v3"])),
        *sized(
            [], [("qbft", POWER_CUT), ("raft", POWER_CUT), ("pbft", partition(["city:islamabad"]))]
        ),
    ],
)
def test_a_standby_ends_the_loss_of_the_quorum_after_its_delay(protocol, outage):
    summary = run(STANDBY, f"consensus.protocol={protocol}", faults=[outage])
    assert moves(summary) == [(11, "v0", "london")]
    assert no_quorum_s(summary) == 6
    assert summary.service.longest_outage().until_us < 20 * SECOND
    assert not failed_checks(summary)


def test_a_node_that_is_repaired_just_in_time_stays_where_it_is():
    assert moves(run(STANDBY, faults=[fault("crash", "v0", until=11)])) == []


def test_a_node_does_not_move_because_others_are_cut_off():
    elsewhere = 'validators[1].standby={ city = "london", after = "6s" }'
    assert moves(run(elsewhere, faults=[fault("isolate", "city:islamabad")])) == []


def test_a_cut_that_makes_an_idle_client_move_has_had_an_effect():
    standby = 'genesis.parties[1].standby={ city = "singapore", after = "2s" }'
    summary = run(standby, "workload[0].start=28s", faults=[partition(["b"])])
    assert moves(summary) == [(7, "b", "singapore")]
    assert [line.no_effect for line in summary.faults] == [""]
    words = brief_words(summary)
    assert "client cut off, 5 s to 25 s or until a site switch" in words
    assert "standby switches: client b at 7 s" in words


def test_a_node_moves_only_once_the_city_of_its_standby_is_repaired():
    summary = run(STANDBY, faults=[POWER_CUT, fault("crash", "city:london", 2, 15)])
    assert moves(summary) == [(15, "v0", "london")]
    assert no_quorum_s(summary) == 10
    assert len(summary.effective_faults) == 2


def test_the_old_site_becomes_the_standby_once_it_is_repaired():
    outages = [fault("crash", "v0", 2, 20), fault("crash", "city:london", 10, 30)]
    assert moves(run(STANDBY, faults=outages)) == [(8, "v0", "london"), (20, "v0", "islamabad")]


def test_a_later_fault_of_the_old_city_spares_the_node():
    summary = run(
        STANDBY, faults=[fault("crash", "v0", 2, 9), fault("crash", "city:islamabad", 12)]
    )
    assert summary.faults[1].nodes == ("v2",)
    assert no_quorum_s(summary) == 0


def test_faults_of_the_machine_stay_with_the_old_site():
    faults = [
        fault("slow", "v0", 1, None, ", factor = 3.0"),
        fault("skew", "v0", 1, None, ', by = "10ms"'),
        fault("byzantine", "v0", 1, None, ', behaviour = "silent"'),
        POWER_CUT,
    ]
    simulation = build(scenario(STANDBY, faults=faults))
    simulation.run_before(12 * SECOND)
    host = simulation.world.network.hosts["v0"]
    assert (host.up, host.slowed_by, host.clock) == (True, (), None)
    assert not simulation.world.faults.is_hostile(host)
    assert simulation.measurement.service.read(12 * SECOND).time_us("no-quorum") == 6 * SECOND


@pytest.mark.parametrize("transport", ["datagram", "tcp"])
def test_a_client_at_its_standby_has_the_latencies_of_that_city(transport):
    far = 'genesis.parties[1].standby={ city = "singapore", after = "2s" }'
    case = scenario(far, f"network.transport={transport}", faults=[fault("crash", "b", 10, None)])
    rows = build(case).run().measures.tables.requests.rows
    waits = [(it.sent_us, it.final_us - it.sent_us) for it in rows if it.client == "b"]
    before = max(wait_us for at_us, wait_us in waits if at_us < 9 * SECOND)
    after = min(wait_us for at_us, wait_us in waits if at_us > 12 * SECOND)
    assert after > before + 50_000


@pytest.mark.parametrize(
    ("own", "moved"), [("", ["v0", "v0.desk"]), (', standby = "none"', ["v0"])]
)
def test_a_party_inherits_the_standby_of_its_validator_unless_it_declines(own, moved):
    party = f'genesis.parties[1]={{ id = "v0", role = "bank"{own} }}'
    summary = run(STANDBY, party, "genesis.accounts[1].owner=v0", faults=[POWER_CUT])
    assert [node for _, node, _ in moves(summary)] == moved
    assert re.search(r"standby switches: v0[^|]* at 11 s \|", told(summary))
    assert {move.city for move in summary.highlights.moves} == {"london"}


@pytest.mark.parametrize(("lost", "is_back"), [(["v0"], True), (["v0", "city:london"], False)])
def test_the_data_survives_unless_both_sites_lose_their_disks(lost, is_back):
    summary = run(STANDBY, faults=[fault("crash", it, more=AMNESIA) for it in lost])
    assert summary.nodes[0].up is is_back
    assert not failed_checks(summary)

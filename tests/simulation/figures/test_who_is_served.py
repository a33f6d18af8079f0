"""All outputs take from one record who was without service, when, and what ended it."""

import re

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.service.periods import Absence
from chainsim.results.values.service.triggers import Trigger
from tests.simulation.faults.two_sites import SECOND, failed_checks, fault, run, scenario
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import live, until

pytestmark = pytest.mark.slow

GATES = 'observers=[{ id = "gate", city = "london" }, { id = "relay", city = "dubai" }]'
STANDBY = 'validators[0].standby={ city = "london", after = "6s" }'
WITH_BASELINE = "expect.beside=undisturbed"
DAY = """
schema = 6
name = "day"
duration = "20h"
calendar = { start = 2027-03-10, day = "24h", hours = "08:00-16:00" }
consensus = { signatures = "fast", status_interval = "1m" }
network.latency = { kind = "constant", value = "5ms" }
expect.beside = "undisturbed"
validators = [
  { id = "v0", city = "north", standby = { city = "hill", after = "10m" } },
  { id = "v1", city = "north" },
  { id = "v2", city = "south" },
  { id = "v3", city = "west" },
]
genesis.include = "none"
genesis.currencies = ["EUR"]
genesis.parties = [
  { id = "alder", role = "bank", city = "north" },
  { id = "birch", role = "bank", city = "south" },
  { id = "central", role = "central-bank", city = "west" },
]
genesis.accounts = [
  { id = "alder/cash", owner = "alder", balance = ["90000.00 EUR"] },
  { id = "birch/cash", owner = "birch", balance = ["90000.00 EUR"] },
]
workload = [{ kind = "days" }, { kind = "script", steps = [STEPS] }]
"""


def day(*payments):
    """A real day with payments, each given as (time, payer, euros) and perhaps a deadline."""
    steps = []
    for time, payer, euros, *deadline in payments:
        payee = "birch" if payer == "alder" else "alder"
        body = f'source = "{payer}/cash", target = "{payee}/cash", amount = "{euros}.00 EUR"'
        body += "".join(f", deadline = 2027-03-10T{it}:00" for it in deadline)
        head = f'at = 2027-03-10T{time}:00, from = "{payer}", tx = "PAYMENT_QUEUE"'
        steps.append(f"{{ {head}, body = {{ {body} }} }}")
    return DAY.replace("STEPS", ", ".join(steps))


def crash(node, at, length):
    return {"kind": "crash", "node": node, "at": at, "for": length}


@pytest.mark.parametrize("via", [["v3"], ["v3", "v1"]])
def test_a_party_that_is_cut_off_with_its_entry_node_moves_to_its_standby(via):
    site = 'city = "dubai", standby = { city = "karachi", after = "6s" }'
    party = f'genesis.parties[0]={{ id = "a", role = "bank", via = {via}, {site} }}'
    groups = [["city:dubai"], ["city:karachi", "city:islamabad"]]
    split = f'{{ kind = "partition", groups = {groups}, at = "5s", until = "25s" }}'
    summary = run(party, faults=[split])
    assert [(it.at_us, it.node) for it in summary.highlights.moves] == [(11 * SECOND, "a")]
    absences = summary.service.clients[0].absences
    expected = [("cut-off", 11 * SECOND, "move"), ("entry", 25 * SECOND, "repair")]
    assert [(it.kind, it.until_us, it.ended_by.kind) for it in absences] == expected[: 3 - len(via)]


def test_a_party_stays_where_it_is_if_only_its_distant_entry_node_fails():
    standby = 'genesis.parties[0].standby={ city = "karachi", after = "6s" }'
    summary = run(standby, 'genesis.parties[0].via=["v3"]', faults=[fault("crash", "v3")])
    assert not summary.highlights.moves
    began, ended = Trigger(5 * SECOND, "fault", fault=0), Trigger(25 * SECOND, "repair", fault=0)
    assert summary.service.clients[0].absences == (
        Absence(5 * SECOND, 25 * SECOND, "entry", (("v3", "down"),), began, ended),
    )


def test_an_absence_is_ended_by_its_own_repair_and_not_by_a_move_at_the_same_instant():
    faults = [fault("crash", "b", 2, 11), fault("crash", "v0", 5, None)]
    (absence,) = run(STANDBY, faults=faults).service.clients[0].absences
    assert absence.ended_by == Trigger(11 * SECOND, "repair", fault=0)


def test_a_partys_own_downtime_is_told_without_the_outage_that_it_overlaps():
    faults = [
        fault("crash", "city:islamabad", 5, 10),
        fault("crash", "a", 5, 15),
        fault("crash", "v3", 16),
    ]
    summary = run('genesis.parties[0].via=["v3"]', faults=faults)
    beyond_s = 15 - summary.service.outages()[0].until_us / SECOND
    row = f"a: {beyond_s + 9:.4g} s while others had service; entry node (v3) was down for 9 s"
    assert f"no service {row} |" in told(summary)


def test_the_loss_of_the_only_gateway_is_one_outage_with_its_cause():
    summary = run(GATES, 'clients.via=["gate"]', faults=[fault("crash", "gate")])
    assert "stalled no party could reach the ledger while the entry node (gate) was down |" in told(
        summary
    )
    assert "no service" not in told(summary)
    assert summary.service.clients == ()


def test_a_gateway_that_gets_its_blocks_from_another_observer_is_no_outage():
    deaf = '{ kind = "link", from = ["v0", "v1", "v2", "v3"], to = "gate", loss = 1.0, at = "5s" }'
    summary = run(GATES, 'clients.via=["gate"]', faults=[deaf])
    assert not summary.service.outages()
    assert re.search(r"waited a: [\d.]+ s; entry node \(gate\) was badly connected", told(summary))
    assert summary.transactions.final == summary.transactions.submitted


def test_an_entry_node_whose_replies_are_lost_is_to_blame_for_the_absence():
    mute = '{ kind = "mangle", from = "v3", type = "reply", drop = true, at = "5s" }'
    summary = run('genesis.parties[0].via=["v3"]', faults=[mute])
    assert "no service a: 35 s; entry node (v3) was unreachable |" in told(summary)


def test_a_delay_names_the_entry_node_whose_requests_are_lost():
    mute = (
        '{ kind = "mangle", from = "gate", type = "request", drop = true, at = "5s", for = "9s" }'
    )
    summary = run(GATES, WITH_BASELINE, 'genesis.parties[0].via=["gate"]', faults=[mute])
    causes = {row.baseline.cause for row in summary.money.details.longest_delays}
    assert {(it.party, it.entry_nodes) for it in causes} == {("a", (("gate", "cut off"),))}


@pytest.mark.parametrize(
    ("setting", "remedy", "words"),
    [
        (STANDBY, "", "after the switch to the standby site, recovery took"),
        ("seed=1", fault("restart", "v0", 11, None), "after the restart, recovery took"),
    ],
)
def test_recovery_counts_from_the_event_that_restored_the_quorum(setting, remedy, words):
    harmless = fault("slow-fsync", "v3", 2, 7, ", factor = 2.0")
    faults = [fault("crash", "city:islamabad", until=None), harmless, *filter(None, [remedy])]
    summary = run(setting, faults=faults)
    outage = summary.service.longest_outage()
    assert overview_of(summary).story.recovery.after_fault_us == outage.until_us - 11 * SECOND
    assert words in overview_of(summary).story.recovery.after_fault


def test_recovery_of_an_unopened_day_counts_from_the_return_of_the_central_bank():
    faults = [crash("city:north", "0s", "9h"), crash("central", "0s", "10h")]
    settings = {"faults": faults, "validators[0].standby": "none"}
    summary = chainsim.run(day(("11:00", "birch", 10)), settings).summary
    assert overview_of(summary).story.recovery.after_fault_us < 10 * SECOND


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("outage_at", ["10h", "14h"])
def test_settlement_is_not_completed_if_an_absence_made_a_payment_fail_that_day(outage_at):
    faults = [crash("alder", "10h", "2h"), crash("city:north", outage_at, "5m")]
    market = day(("10:31", "alder", 900, "11:30"), ("15:00", "birch", 10))
    summary = chainsim.run(market, {"faults": faults}).summary
    assert overview_of(summary).story.recovery.completed is False


def test_the_search_keeps_each_party_absent_for_its_own_time(tmp_path):
    # Birch's small payments are held up for 10 minutes, but Alder's two for the whole outage.
    busy = [
        (f"{hour:02}:{minute:02}", "birch", 100) for hour in (8, 9) for minute in range(1, 60, 5)
    ]
    market = day(*busy, ("13:21", "alder", 300), ("14:30", "alder", 300))
    test = chainsim.stress(market, targets=["city:north"], out=tmp_path)
    assert test.rows[0].figure("value_held_up").value == 600_00


@pytest.mark.parametrize(("via", "is_doubted"), [(["gate"], True), (["gate", "relay"], False)])
def test_a_met_limit_on_downtime_warns_if_entry_nodes_alone_exceed_it(via, is_doubted):
    rates = 'reliability={ validator = { mtbf = "90d", mttr = "4h" } }'
    limit = "expect.max_downtime_per_year=1h"
    summary = run(GATES, rates, limit, f"clients.via={via}", "workload[0].stop=3s")
    assert summary.exit_code == 0
    assert ("doubt" in outcome_of(summary).concerns) is is_doubted
    assert ("the entry nodes of some parties (gate) are down" in told(summary)) is is_doubted


def test_the_dashboard_shows_the_obstacle_of_a_party_while_the_quorum_is_lost():
    case = scenario('genesis.parties[0].via=["v2"]', faults=[fault("crash", "city:islamabad")])
    app = App(live(case), 1_000)
    until(app.run, 10 * SECOND)
    parties = app.scene().market.parties
    assert {id_: party.absence for id_, party in parties.items()} == {"a": "no entry", "b": ""}


def test_the_summary_does_not_blame_a_validator_for_a_fault_that_it_has_left_behind():
    faults = [fault("isolate", "v0", 1, None), fault("crash", "v1", 15), fault("crash", "v3", 15)]
    assert "2 of 4 could vote, 3 needed (v1, v3 down) |" in told(run(STANDBY, faults=faults))


def test_a_cut_that_at_first_only_blocks_a_move_still_excuses_the_party_behind_it():
    cut = {"kind": "isolate", "node": "city:hill", "at": "10h", "for": "2h"}
    settings = {"faults": [crash("v0", "10h", "2h"), cut], "genesis.parties[0].city": "hill"}
    market = day(("10:30", "alder", 10))
    assert not failed_checks(chainsim.run(market, settings).summary)


@pytest.mark.usefixtures("without_summary_runs")
def test_skipped_turns_through_many_entry_nodes_are_no_silence_of_the_client():
    faults = [crash("city:north", "601m", "7m")]
    settings = {"faults": faults, "clients.via": "nearest", "consensus.status_interval": "1s"}
    settings["observers"] = [{"id": f"gate{number}", "city": "west"} for number in range(3)]
    assert not failed_checks(chainsim.run(day(("10:02", "birch", 10)), settings).summary)


def test_lost_replies_are_not_said_to_keep_requests_from_the_ledger():
    summary = run(faults=['"mangle type=reply drop=true at=5s for=10s"'])
    assert "stalled no party could get a result from the ledger |" in told(summary)


def test_row_of_an_outage_says_from_when_its_validators_were_missing():
    summary = run(faults=['"crash nodes=v1,v2 at=5s for=4s"', '"crash nodes=v0,v3 at=9s for=5s"'])
    assert re.search(r"no quorum from \S*9\S*( s)?, 2 of 4 could vote.*v0, v3 down", told(summary))

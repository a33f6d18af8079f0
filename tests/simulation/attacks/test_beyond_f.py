"""What a run says when more than f validators keep a request out, or fake its result."""

import pytest

from chainsim.dashboard.app import App
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.judging.outcome import outcome_of
from chainsim.runs.build import build
from tests.cases import sized
from tests.simulation.faults.two_sites import SECOND, run, scenario
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import live, note, screen, until

pytestmark = pytest.mark.slow

PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


def payment(at_s, payer, payee):
    body = f'{{ source = "{payer}/cash", target = "{payee}/cash", amount = "5.00 PKR" }}'
    return f'{{ at = "{at_s}s", from = "{payer}", tx = "TRANSFER", wait = false, body = {body} }}'


def settings(protocol):
    """A quiet network in which a pays at 2 s, and b at 15 s."""
    steps = f"{payment(2, 'a', 'b')}, {payment(15, 'b', 'a')}"
    return (
        f"consensus.protocol={protocol}",
        f'workload=[{{ kind = "script", steps = [{steps}] }}]',
        "duration=22s",
        'expect={ safety = "ignore", liveness = "ignore" }',
    )


def attack(behaviour, count, clients=("a",)):
    who = f"nodes = {[f'v{n}' for n in range(count)]}, clients = {list(clients)}"
    return [f'{{ kind = "byzantine", behaviour = "{behaviour}", {who} }}']


def check(summary, name):
    return next(line for line in summary.checks if line.name == name)


@pytest.mark.parametrize(
    ("protocol", "behaviour", "count"),
    [("pbft", "censor", 3), ("qbft", "veto", 2), *sized([], [("pbft", "veto", 2)])],
)
def test_one_request_that_is_kept_out_is_neither_an_outage_nor_a_loss(protocol, behaviour, count):
    summary = run(*settings(protocol), faults=attack(behaviour, count))
    assert (summary.transactions.final, summary.transactions.open) == (1, 1)
    assert summary.service.outages() == []
    assert "safety" not in outcome_of(summary).violated
    assert "validators censored TRANSFER of a, which waited 20 s" in full_verdict(summary)
    assert f"faulty {count} of 4 validators" in told(summary)
    assert "stalls" not in full_verdict(summary)
    assert "censored the transfer was still not in the ledger at the end, after 20 s |" in told(
        summary
    )
    has_backers = "attack v1, v2 never led, but would have censored too |" in told(summary)
    assert has_backers == (behaviour == "censor")
    assert "stood still" not in told(summary)
    assert "did nothing" not in told(summary)
    liveness = check(summary, "liveness").detail
    assert " 20 s" in liveness
    assert "no bound holds with more than 1 Byzantine validator" in liveness
    assert "kept the request out" in liveness


def test_a_veto_of_all_business_is_an_outage():
    summary = run(*settings("qbft"), faults=attack("veto", 2, ("a", "b")))
    assert summary.service.longest_outage().length_us > 19 * SECOND


@PROTOCOLS
def test_durability_fails_for_a_payment_that_never_ran(protocol):
    summary = run(*settings(protocol), faults=attack("fake-payment", 2))
    assert check(summary, "durability").categories == ("never-executed",)
    assert summary.service.outages() == []
    assert "accepted a false confirmation of a transfer that no block contains" in told(summary)
    assert "were lost" not in overview_of(summary).opening
    assert "did nothing" not in told(summary)


@PROTOCOLS
def test_a_payment_that_one_entry_node_fakes_is_told_and_is_no_violation(protocol):
    via = 'genesis.parties[0].via=["v0", "v1"]'
    summary = run(*settings(protocol), via, faults=attack("fake-payment", 1))
    assert not outcome_of(summary).violated
    assert "validators faked the success of TRANSFER of a" in full_verdict(summary)
    assert "not judged: 1 that a Byzantine entry node" in check(summary, "durability").detail


def test_a_payment_that_is_faked_while_no_quorum_works_is_told():
    crash = '{ kind = "crash", nodes = ["v2", "v3"], at = "1s" }'
    summary = run(*settings("pbft"), faults=[*attack("fake-payment", 2), crash])
    assert "validators faked the success of TRANSFER of a" in full_verdict(summary)


def test_a_faked_order_for_the_queue_is_owed_like_a_vetoed_one():
    queued = [setting.replace("TRANSFER", "PAYMENT_QUEUE") for setting in settings("pbft")]
    results = [
        build(scenario(*queued, faults=attack(behaviour, 2))).run()
        for behaviour in ("fake-payment", "veto")
    ]
    for result in results:
        rows = result.measures.tables.settlements.rows
        assert [row.is_owed for row in rows if row.plan.origin.client == "a"] == [True]


@PROTOCOLS
def test_the_dashboard_says_which_request_is_kept_out_and_by_whom(protocol):
    app = App(live(scenario(*settings(protocol), faults=attack("veto", 2))), 1_000)
    until(app.run, SECOND)
    assert not note(app, "CENSORED")
    until(app.run, 12 * SECOND)
    text = screen(app, 80, 24)
    assert note(app, "CENSORED") == "v0 and v1 keep out the TRANSFER of a, sent 10 s ago."
    assert "STOPPED" not in text

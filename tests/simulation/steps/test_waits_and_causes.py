"""A step waits only from its start, fails only once it is due, and names its root cause."""

import tomllib

import pytest

import chainsim
from chainsim.report.replay.observed import recorded_requests
from chainsim.results.figures.money.running import RunningTable
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.runs.build import build
from chainsim.runs.legacy import RELEASES
from chainsim.testing import CheckFailed, cluster
from nodes.ledger.transactions import decode
from tests.simulation.steps.verb_market import market, ran
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

SECOND = 1_000_000
FIRST_PAY = '{ at = "2s", wait = true, pay = "1 USD", from = "north", to = "south" }'
PAY = '{ pay = "1 USD", from = "north", to = "south" }'
SALE = '{ sell = "1000 USD BOND", from = "bank-a", to = "bank-b", for = "990 USD" }'


def programme(text):
    base = {"schema": 6, "name": "variant", "extends": "programme"}
    base |= {"replace": ["workload", "expect"], "consensus": {"signatures": "fast"}}
    return chainsim.load(base | tomllib.loads(text))


def sales(count, fault="", out=None):
    return chainsim.run(
        programme(f"steps = [{', '.join([SALE] * count)}]\nfaults = [{fault}]"), out=out
    )


def outage(end=""):
    return f'{{ kind = "crash", nodes = ["exchange-a", "exchange-b"], at = "1s"{end} }}'


# Waits


def test_untimed_list_does_not_count_its_sequence_as_waiting():
    figures = sales(12).summary.figures
    assert 0.1 * SECOND < figures["finality_p50"] < 0.3 * SECOND
    assert figures["longest_wait"] == figures["finality_max"] < 0.5 * SECOND
    assert figures["submit_to_final_p99"] <= figures["longest_wait"]


def test_outage_counts_for_every_step_behind_it_and_a_longer_one_improves_no_figure():
    runs = [sales(12, outage(end)) for end in (', for = "5s"', ', for = "20s"', "")]
    short, long, endless = (run.summary.figures for run in runs)
    assert 0 <= short["finality_max"] - short["finality_p50"] < 0.5 * SECOND
    assert short["finality_max"] == short["longest_wait"] > 5 * SECOND
    for name in ("finality_p50", "finality_p99", "finality_max", "longest_wait"):
        assert 0.9 * short[name] < long[name] < endless[name]
    assert "finality_p50" in runs[-1].summary.at_least


def test_verbs_of_several_slow_blocks_are_no_standstill():
    text = f'steps = [{", ".join([SALE] * 5)}]\nconsensus.block_interval = "3s"'
    assert chainsim.run(programme(text)).summary.figures["longest_wait"] < 10 * SECOND


@pytest.mark.parametrize("at", ["1s", "2500ms"])
def test_client_that_is_down_lengthens_the_waits_behind_it_but_not_finality(at):
    onward = '{ pay = "1 USD", from = "south", to = "west" }'
    run = ran(f"""
        steps = [{", ".join([PAY, onward] * 15)}]
        faults = [{{ kind = "crash", node = "north", at = "{at}", for = "20s" }}]""")
    figures = run.summary.figures
    assert 19 * SECOND < figures["submit_to_final_p50"] <= figures["longest_wait"] < 21 * SECOND
    assert figures["finality_max"] < 0.5 * SECOND


def test_charts_from_a_trace_have_the_waits_of_the_table(tmp_path):
    run = sales(6, outage(', for = "5s"'), out=tmp_path)
    requests = recorded_requests(run.folder, run.summary)
    assert list(map(requests.wait_us, requests.rows)) == run.requests["wait_us"]


def test_step_that_overtakes_an_absent_party_counts_an_outage_in_its_wait():
    run = ran("""
        steps = [
          { at = "10s", pay = "1 USD", from = "north", to = "south" },
          { pay = "1 USD", from = "west", to = "south" },
        ]
        faults = [
          { kind = "crash", node = "north", at = "5s" },
          { kind = "crash", nodes = ["v2", "v3"], at = "10s", for = "30s" },
        ]""")
    assert run.summary.figures["finality_max"] > 30 * SECOND


@pytest.mark.parametrize("beside", ["", 'expect.beside = "undisturbed"'])
def test_delay_of_a_settlement_leaves_out_the_sequence_of_its_list(beside):
    run = ran(f"""
        {beside}
        steps = [{", ".join([PAY] * 60)}]
        faults = [{{ kind = "crash", nodes = ["v2", "v3"], at = "3s", for = "10s" }}]""")
    (total,) = run.summary.money.details.totals
    after_outage = [at for at in run.settlements["settled_us"] if at > 13 * SECOND]
    assert 1 < total.delayed.count == len(after_outage) < 60
    # Each of them is later by the outage, and not by the payments above it.
    outage_us = run.summary.figures["longest_wait"]
    assert 10 * SECOND < total.delayed.longest_us < outage_us + SECOND // 2
    assert max(after_outage) - min(after_outage) > SECOND


def test_settlement_behind_an_absent_party_is_delayed_by_the_whole_absence():
    run = ran("""
        steps = [{ at = "2s", onboard = "ann", by = "south" }, { issue = "5 USD", to = "ann" }]
        faults = [{ kind = "crash", node = "south", at = "1s", for = "20s" }]""")
    (delay_us,) = run.settlements["delay_us"]
    assert 19 * SECOND < delay_us < 21 * SECOND


def test_running_table_counts_the_same_delays_as_the_final_one():
    text = f"""
        steps = [{", ".join([PAY] * 12)}]
        faults = [{{ kind = "crash", nodes = ["v2", "v3"], at = "2500ms", for = "10s" }}]"""
    simulation = build(chainsim.load(market(text)))
    measurement = simulation.measurement
    running = RunningTable(measurement.settlements, measurement.log, measurement.requests(0))
    (final,) = summarise_settlements(simulation.run().measures.tables.settlements).totals
    (live,) = running.read(simulation.world.now_us).money.totals
    assert live.delayed.count > 1
    assert (live.delayed, live.longest_delay_us) == (final.delayed, final.longest_delay_us)


# What is not due yet


@pytest.mark.parametrize("fault", ["", '{ kind = "crash", node = "v3", at = "1s" }'])
def test_the_result_is_ok_at_every_moment_of_a_list_that_is_under_way(fault):
    text = f"""
        steps = [{FIRST_PAY}, {PAY}, {PAY}]
        faults = [{fault}]
        workload = [{{ kind = "script", steps = [{{ at = "2s", {TRANSFER} }}] }}]
        expect.balance = [{{ account = "south/cash", amount = "2004 USD" }}]"""
    c = cluster(scenario=chainsim.load(market(text)))
    c.run_for("1990ms")
    seen = set()
    for _ in range(20):
        c.run_for("30ms")
        result = c.result()
        assert result.ok
        lines = result.expectations
        seen.update(line.got for line in lines if line.subject == "verb")
    assert seen == {"not due yet", "under way", "OK"}
    assert all(line.applicable for line in lines)


def test_check_fails_for_steps_behind_an_absent_party_and_names_it():
    text = """
        steps = [
          { at = "10s", pay = "1 USD", from = "north", to = "south" },
          { pay = "2 USD", from = "south", to = "west" },
        ]
        faults = [{ kind = "crash", node = "north", at = "5s" }]"""
    c = cluster(scenario=chainsim.load(market(text)))
    c.run_for("12s")
    with pytest.raises(CheckFailed, match=r"pay 2 USD.*after north had become absent"):
        c.check()


def test_end_of_a_run_fails_a_step_that_is_under_way():
    run = ran(f'duration = "2150ms"\nsteps = [{", ".join([FIRST_PAY, *[PAY] * 4])}]')
    assert not run.summary.expectations[-1].ok


def test_check_passes_before_steps_are_due_and_judges_them_later():
    c = cluster(scenario="programme")
    c.run_for("2500ms")
    early = c.check().expectations
    assert [line.applicable for line in early if line.subject == "verb"] == [True] * 2 + [False] * 5
    assert "min_height" in {line.name for line in early if not line.applicable}
    c.run_for("10s")
    assert all(line.applicable for line in c.check().expectations if line.subject == "verb")


def test_check_fails_for_a_step_that_was_due_and_has_no_result():
    c = cluster(scenario="programme")
    c.crash("exchange-a")
    c.crash("exchange-b")
    c.run_for("1500ms")
    missed = [line.title for line in c.result().expectations if not line.ok]
    assert any("issue 60000 oz GOLD" in title for title in missed)
    assert not any("WHEAT" in title for title in missed)  # it is not due yet
    with pytest.raises(CheckFailed, match="issue 60000 oz GOLD"):
        c.check()


TRANSFER = (
    'from = "north", tx = "TRANSFER", expect_code = "OK", '
    'body = { source = "north/cash", target = "south/cash", amount = "1 USD" }'
)
SCRIPT = f"""
    workload = [{{ kind = "script", steps = [
      {{ at = "1s", {TRANSFER} }},
      {{ at = "9s", {TRANSFER} }},
    ] }}]
    duration = "1m"
"""


@pytest.mark.parametrize(
    ("expectation", "fails_early", "fails_late"),
    [
        ('balance = [{ account = "south/cash", amount = "2002 USD" }]', False, False),
        ('balance = [{ account = "south/cash", amount = "2003 USD" }]', False, True),
        ('receipts = [{ tx = "TRANSFER", code = "OK", count = 3 }]', False, True),
        ('receipts = [{ tx = "TRANSFER", code = "OK", count = 0 }]', True, True),
        ('receipts = [{ tx = "FREEZE", code = "OK", count = 1 }]', True, True),
        ('metric = [{ name = "transactions_final", op = ">=", value = 9 }]', False, True),
        ('metric = [{ name = "finality_max", op = "<", value = "1ms" }]', True, True),
        ('sometimes = ["view-change"]', False, True),
        ('safety = "violated"', False, True),
    ],
)
def test_check_fails_early_only_if_later_steps_cannot_help(expectation, fails_early, fails_late):
    c = cluster(scenario=chainsim.load(market(f"{SCRIPT}expect.{expectation}")))
    for fails in (fails_early, fails_late):
        c.run_for("5s")
        if fails:
            with pytest.raises(CheckFailed):
                c.check()
        else:
            c.check()


@pytest.mark.parametrize(("duration", "outcome"), [("1h", "open"), ("25h", "unpaid")])
def test_queued_payment_fails_only_once_its_deadline_is_within_the_run(duration, outcome):
    run = ran(f"""
        duration = "{duration}"
        [[workload]]
        kind = "script"
        [[workload.steps]]
        at = "1m"
        from = "west"
        tx = "PAYMENT_QUEUE"
        body.id = "p"
        body.source = "west/cash"
        body.target = "south/cash"
        body.amount = "5000 USD"
        body.deadline_us = 90_000_000_000
    """)
    assert list(run.settlements["outcome"]) == [outcome]
    assert run.summary.money.count("failed") == (outcome != "open")


# Root causes

GHANA = """
schema = 6
name = "ghana"
duration = 2027-03-16T18:00:00
calendar = { start = 2027-03-15, hours = "09:00-17:00" }
consensus.signatures = "fast"
validators = ["mof", "bog", "sec", "lionx"]
expect.beside = "undisturbed"
faults = [{ kind = "crash", node = "owner:lionx", at = "09:00" }]
steps = [
  { at = "10:00", onboard = "ama", by = "lionx" },
  { at = "10:30", pay = "1m USD", from = "accra", to = "ama" },
]
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "mof", role = "ministry" },
  { id = "bog", role = "central-bank" },
  { id = "sec", role = "licensor" },
  { id = "lionx", name = "LionX", role = "exchange", balance = ["5m USD"] },
  { id = "accra", name = "Accra Bank", role = "bank", balance = ["400m USD"] },
]
"""


def ghana(text=""):
    return chainsim.run(chainsim.load(tomllib.loads(GHANA) | tomllib.loads(text)))


def roots(run):
    causes = (line.root_cause for line in run.summary.expectations if line.root_cause)
    return [(root.kind, root.party, root.type) for root in causes]


@pytest.mark.parametrize(
    "text",
    [
        "",
        'validators = 4\nfaults = [{ kind = "crash", node = "lionx", at = "09:00" }]',
    ],
)
def test_payment_to_a_party_that_an_absent_firm_did_not_onboard_blames_that_firm(text):
    run = ghana(text)
    assert roots(run) == [("absent", "lionx", "PARTY_REGISTER")] * 2
    (setback,) = run.summary.money.setbacks
    assert (setback.ground, setback.cause.kind, setback.cause.party) == (
        "not-received",
        "absent",
        "lionx",
    )
    assert list(run.settlements["outcome"]) == ["unpaid"]
    story = told(run.summary, run.scenario)
    assert "stayed unpaid (a payment), because LionX was absent" in story
    assert [row for row in events(run.summary) if row.startswith("refused")] == []


def test_payment_that_waited_27_hours_for_an_onboarding_is_late_because_of_that_firm():
    run = ghana('faults = [{ kind = "crash", node = "owner:lionx", at = "09:00", for = "27h" }]')
    (setback,) = run.summary.money.setbacks
    assert (setback.cause.kind, setback.cause.party) == ("absent", "lionx")
    assert list(run.settlements["outcome"]) == ["late"]


def test_scripted_registration_is_the_root_of_its_partys_steps():
    run = ghana("""
        steps = [{ at = "11:00", pay = "1m USD", from = "accra", to = "ama" }]
        [[workload]]
        kind = "script"
        [[workload.steps]]
        at = "10:00"
        from = "lionx"
        tx = "PARTY_REGISTER"
        body = { id = "ama", role = "investor" }
        [[workload.steps]]
        at = "10:10"
        from = "lionx"
        tx = "ACCOUNT_OPEN"
        body = { id = "ama/cash", owner = "ama" }
        [[workload.steps]]
        at = "10:30"
        from = "ama"
        tx = "NOOP"
        body = {}
        expect_code = "OK"
    """)
    # The payment, the step with a code, and the rest of the script each fail.
    assert roots(run) == [("absent", "lionx", "PARTY_REGISTER")] * 3
    assert [setback.cause.party for setback in run.summary.money.setbacks] == ["lionx"]


def test_refusal_is_its_own_root_even_after_an_earlier_failure():
    run = ran("""steps = [
        { pay = "9000 USD", from = "north", to = "west" },
        { pay = "9000 USD", from = "west", to = "south" },
    ]""")
    assert roots(run) == [("failed", "north", "TRANSFER"), ("failed", "west", "TRANSFER")]


def test_step_behind_an_absent_partys_step_has_that_root():
    run = ran("""
        duration = "1h"
        steps = [
          { at = "10s", pay = "1 USD", from = "north", to = "south" },
          { pay = "1 USD", from = "south", to = "west" },
        ]
        faults = [{ kind = "isolate", node = "north", at = "5s" }]""")
    assert roots(run) == [("absent", "north", "TRANSFER")] * 2


# Random trades

PAUSED = """
    duration = "20s"
    [[workload]]
    {}
    rate = "1/s"
    start = "2s"
    stop = "12s"
    [[workload]]
    kind = "script"
    steps = [
      {{ at = "4s", from = "ministry", cosigners = ["central-bank"], tx = "PAUSE", body = {{}} }},
      {{ at = "8s", from = "ministry", cosigners = ["central-bank"], tx = "UNPAUSE", body = {{}} }},
    ]
"""


@pytest.mark.parametrize(
    "load",
    [
        'kind = "trades"',
        'kind = "dvp"\nseries = "BOND"\nbetween = ["bank-a", "bank-b"]\nstep = "300ms"',
    ],
)
def test_random_trade_ends_with_its_refused_proposal_except_in_older_replays(load):
    def continued(**options):
        rows = build(programme(PAUSED.format(load)), **options).run().measures.tables.requests.rows
        trades = [(decode(row.plan.operation).body, row) for row in rows if "DVP" in row.type]
        proposals = [(body, row) for body, row in trades if row.type == "DVP_PROPOSE"]
        refused = {body.id for body, row in proposals if not row.succeeded}
        assert 0 < len(refused) < len(proposals)
        return sum(body.id in refused for body, _ in trades) - len(refused)

    assert continued() == 0
    assert continued(legacy=RELEASES["0.13.0"]) > 0

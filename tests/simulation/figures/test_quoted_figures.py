"""Headline figures and verdicts of small runs, against values that follow from their settings."""

import datetime

import pytest

import chainsim
from chainsim.report.wording.outcome.verdict import full_verdict, verdict
from chainsim.report.wording.settlements.obligations import delays
from chainsim.results.judging.outcome import outcome_of
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load, load_text
from tests.simulation.figures.service_runs import SECOND, impaired, run
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

MINUTE = 60 * SECOND
local = datetime.datetime.fromisoformat
BESU = (
    'consensus.protocol = "besu"',
    'network = { transport = "tcp", latency = { kind = "constant", value = "5ms" } }',
)
TWO_CITIES = """
cities = ["karachi", "islamabad"]
[genesis]
include = "none"
currencies = ["PHP"]
parties = [{ id = "a", role = "bank", city = "karachi" }, { id = "b", role = "bank", city = "karachi" }]
accounts = [
  { id = "a/cash", owner = "a", balance = ["1000000.00 PHP"] },
  { id = "b/cash", owner = "b", balance = ["1000000.00 PHP"] },
]
"""  # noqa: E501


def besu(period_s, timeout_s):
    timers = f"blockperiodseconds = {period_s}, requesttimeoutseconds = {timeout_s}"
    return (*BESU, f"consensus.besu = {{ {timers} }}")


def about(us, within_us=SECOND // 5):
    return pytest.approx(us, abs=within_us)


def test_an_outage_counts_in_finality_although_the_clients_are_down_too():
    faults = '{ kind = "crash", node = "city:karachi", at = "5.5s", for = "20s" }'
    summary = run(faults, 'expect.finality_p99 = "2s"', TWO_CITIES, rate="1/s", stop="30s")
    assert summary.finality_us.p99 == summary.figures["longest_wait"] == about(19_600_000)
    assert (summary.exit_code, summary.figures["time_no_quorum"]) == (1, 20 * SECOND)
    assert summary.faults[0].who == "karachi"
    assert summary.figures["transactions_in_outages"] == 20


def test_client_downtime_counts_towards_the_longest_wait_but_not_towards_finality():
    faults = '{ kind = "crash", nodes = ["a", "b"], at = "5.5s", for = "20s" }'
    summary = run(faults, 'expect.finality_p99 = "2s"', TWO_CITIES, rate="1/s", stop="30s")
    assert (summary.exit_code, summary.outcome.tone) == (0, "good")
    assert summary.figures["longest_wait"] == about(19_600_000)
    assert "finality leaves out users' own downtime" in verdict(summary)
    assert "p99 wait" in [figure.metric.label for figure in summary.shown("row")]


def test_rates_of_the_main_workload_are_not_diluted_by_a_longer_background_workload():
    text = """schema = 6\nname = "x"\nduration = "1m"\nvalidators = 4\nconsensus.signatures = "fast"
    calendar.day = "20s"
    [[workload]]\nkind = "days"
    [[workload]]\nkind = "transfers"\narrivals = "even"
    rate = "5/s"\nstart = "22s"\nstop = "32s" """
    figures = build(load_text(text)).run().metrics
    assert figures["main_offered_rate"] == 5 * 3600 > 3 * figures["offered_rate"]
    assert figures["main_final_rate"] == pytest.approx(5 * 3600, rel=0.02)


def test_value_date_share_and_downtime_are_lower_bounds_if_the_outage_never_ends():
    faults = '{ kind = "crash", nodes = ["v1", "v2"], at = "2s" }'
    figures = run(faults, 'calendar.day = "1h"', stop="5s", duration="10s").measured
    assert str(figures["final_by_value_date_ppm"]) == "at least 25.00 %"
    assert str(figures["time_down"]) == "at least 8 s"


def test_longest_recovery_is_a_lower_bound_if_the_last_outage_never_ends():
    crash = '{{ kind = "crash", nodes = ["v1", "v2"], at = "{}"{} }}'.format
    faults = ", ".join((crash("2s", ', for = "5s"'), crash("19s", "")))
    summary = run(faults, stop="1500ms", duration="20s")
    assert str(summary.measured["longest_recovery"]) == "at least 5 s"


def test_closing_line_counts_trades_that_expired_unaccepted_during_an_outage():
    """Of four trades, those proposed at 2 s and 3 s expire, and the later two are proposed late."""
    trades = 'series="BOND", between=["dealer-a","dealer-b"], start="2s", stop="6s", deadline="5s"'
    settings = [
        f'workload=[{{kind="days"}}, {{kind="dvp", rate="1/s", arrivals="even", {trades}}}]',
        'faults=[{kind="crash", nodes=["v1","v2"], at="3500ms", for="8s"}]',
        "expect={}",
    ]
    scenario = load("explore-base", settings)
    summary = summarise(scenario, build(scenario).run(), 0)
    reasons = sorted(it.reason for it in summary.money.details.worst if it.kind == "trade")
    assert reasons == ["E_DEADLINE"] * 2 + ["expired before it was agreed"] * 2
    assert "failed to settle" in verdict(summary)
    assert "; the ledger refused 6 transactions" in verdict(summary)
    assert told(summary).count("refused 6 transactions") == 1


def test_finality_expectation_passes_if_requests_open_at_the_end_are_served_promptly():
    summary = run("", 'expect.finality_p99 = "1s"', rate="50/s", stop="3s", duration="3s")
    assert summary.transactions.open
    assert (summary.exit_code, "finality_p99" in summary.at_least) == (0, True)
    assert summary.figures["final_by_value_date_ppm"] == 1_000_000


def test_an_outage_at_the_start_leaves_the_final_rate_below_the_offered_one():
    load = run('{ kind = "crash", node = "v0", at = "500ms" }', stop="7s").load
    assert 0.98 * 5 * 3600 < load.final_per_hour <= load.offered_per_hour == 5 * 3600


@pytest.mark.parametrize(("due_s", "from_s"), [(11, 20), (19, 20), (23, 23)])
def test_outage_from_a_crashed_proposer_starts_when_its_block_was_due(due_s, from_s):
    load = f'workload = [{{ kind = "transfers", arrivals = "even", rate = "1/s", start = "{due_s}s", stop = "{due_s + 1}s" }}]'  # noqa: E501
    faults = 'faults = [{ kind = "crash", node = "v1", at = "12s" }]'
    head = 'schema = 6\nname = "x"\nduration = "1m"\nvalidators = 4\nconsensus.signatures = "fast"'
    scenario = load_text("\n".join((head, load, faults, *besu(10, 8))))
    [period] = impaired(summarise(scenario, build(scenario).run(), 0))
    assert (period.state, period.from_us) == ("changing-leader", about(from_s * SECOND))
    assert period.until_us == about(28 * SECOND)


@pytest.mark.parametrize("more", ["", ', for = "5ms"'])
def test_a_leader_that_crashes_just_after_its_proposal_causes_no_outage(more):
    """v1 proposes at 20 s. The request of 20.002 s misses that block and waits for the next."""
    times = 'arrivals = "even", rate = "1/s", start = "20002ms", stop = "21s"'
    load = f'workload = [{{ kind = "transfers", {times} }}]'
    faults = f'faults = [{{ kind = "crash", node = "v1", at = "20012ms"{more} }}]'
    head = 'schema = 6\nname = "x"\nduration = "1m"\nvalidators = 4\nconsensus.signatures = "fast"'
    scenario = load_text("\n".join((head, load, faults, *besu(10, 8))))
    summary = summarise(scenario, build(scenario).run(), 0)
    assert (summary.finality_us.max, impaired(summary)) == (about(10 * SECOND), [])


def test_closing_line_starts_with_a_long_outage_and_its_total_time_without_a_quorum():
    starts = (f'{{ kind = "late-start", node = "v{n}", at = "{30 * n}s" }}' for n in (1, 2, 3))
    summary = run(", ".join(starts), *besu(2, 4), rate="10/m", stop="125s", duration="130s")
    assert (summary.exit_code, summary.outcome.tone) == (0, "warning")
    assert verdict(summary).startswith(
        "no service for 120 s from 0 s (60 s of it no quorum: v1, v2, v3 are down, then v2, v3 are"
    )
    assert "everything holds" not in verdict(summary)


def test_a_run_without_a_verdict_on_liveness_is_not_green():
    scenario = load_text('schema = 6\nname = "x"\nduration = "1s"\nvalidators = 4')
    summary = summarise(scenario, build(scenario).run(), 0)
    assert outcome_of(summary).concerns == ("liveness-not-judged",)
    assert verdict(summary).startswith("liveness is not judged: ")


def test_slow_network_lowers_availability_but_not_uptime():
    summary = run("", 'cpu.execute = "100ms"', rate="20/s", stop="5s")
    figures = summary.figures
    assert (figures["uptime_ppm"], figures["time_down"]) == (1_000_000, 0)
    assert figures["time_slow"] > 3 * SECOND
    assert figures["availability_ppm"] < 700_000


@pytest.mark.parametrize(("more", "until_us"), [("", None), (", rejoins = true", 4 * SECOND)])
def test_a_crash_with_amnesia_lasts_to_the_end_unless_the_validator_rejoins(more, until_us):
    crash = f'{{ kind = "crash", node = "v1", mode = "amnesia", at = "2s", for = "2s"{more} }}'
    summary = run(crash, stop="6s")
    assert summary.faults[0].until_us == until_us
    assert ("rejoins = true" in verdict(summary)) == (until_us is None)


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", [besu(2, 4), ()], ids=["besu", "pbft"])
@pytest.mark.parametrize("is_cut_off", [True, False])
def test_a_full_observer_is_listed_and_named_if_it_ends_behind(protocol, is_cut_off):
    faults = '{ kind = "isolate", node = "rpc", at = "3s" }' * is_cut_off
    summary = run(faults, 'observers = [{ id = "rpc" }]', *protocol, rate="1/s", stop="16s")
    assert [node.id for node in summary.observers] == ["rpc"]
    assert ("observer rpc ends" in verdict(summary)) == is_cut_off


def test_no_payment_misses_its_value_date_if_no_day_is_opened():
    summary = run("", 'calendar.day = "2s"', rate="20/s", stop="3s")
    assert summary.figures["final_by_value_date_ppm"] == 1_000_000


COUPON = """
schema = 6
name = "coupon"
duration = 2027-03-30T00:00:00
validators = 4
cities = ["karachi", "islamabad"]
calendar = { start = 2027-03-26, day = "24h" }
consensus = { signatures = "fast", status_interval = "30m" }
workload = [
  { kind = "days", start = "0s" },
  { kind = "coupons", start = "0s", declare_after = "9h", pay_after = "10h", page = 5, page_interval = "10m", redeem_after = "15h" },
]
faults = [{ kind = "crash", node = "city:karachi", at = 2027-03-29T10:15:00, for = "2h" }]
expect.obligations = "on-time"
[genesis]
include = "none"
currencies = ["PHP"]
parties = [
  { id = "bank", role = "central-bank", city = "karachi" },
  { id = "treasury", role = "ministry" },
  { id = "depot", role = "exchange", licence = "LICENSED" },
]
accounts = [{ id = "treasury/cash", owner = "treasury", balance = ["1000000.00 PHP"] }]
crowds = [{ id = "saver", custodian = "depot", count = 22, investors = true, balance = ["1000.00 PHP RTB"] }]
[[genesis.series]]
id = "RTB"
isin = "PIID0531C011"
instrument = "bond"
issue_date = 2026-03-29
maturity_date = 2031-03-29
denomination = "1000.00 PHP"
issuer_account = "treasury/cash"
coupon = 6
terms = { frequency = 4, day_count = "30E/360", record_days = 1 }
"""  # noqa: E501


def test_coupon_paid_on_its_due_day_but_after_the_planned_time_is_reported_as_delayed(tmp_path):
    """Pages of five are planned from 10:00 every ten minutes. The last 12 wait for 12:15."""
    (tmp_path / "coupon.toml").write_text(COUPON)
    found = chainsim.run(tmp_path / "coupon.toml")
    assert (found.ok, found.summary.figures["obligations_delayed"]) == (True, 12)
    assert found.summary.figures["obligation_delay_max"] == about(115 * MINUTE, SECOND)
    assert found.verdict.startswith("no service for 2 h from 2027-03-29 10:15 ")
    assert "180.00 PHP was delayed by up to 1 h 55 min, but met" in full_verdict(found.summary)
    assert next(delays(found.summary.money.details, found.summary.clock)).endswith(
        "12 payments (180.00 PHP) planned for 2027-03-29 10:20 to 10:40 settled at "
        "2027-03-29 12:15, up to 1 h 55 min later"
    )
    assert [it.delay_us // MINUTE for it in found.summary.obligations.listed[::5]] == [115, 105, 95]
    minutes = [round(us / MINUTE) for us in found.obligations["delay_us"]]
    assert minutes == [0] * 10 + [115] * 5 + [105] * 5 + [95] * 2
    assert found.obligations["planned_at"][-1] == local("2027-03-29 10:40")
    assert found.service.rows()[1]["until_at"] == local("2027-03-29 12:15")


def test_planned_time_of_an_unpaid_coupon_is_that_of_its_first_unexecuted_page():
    owed = build(load_text(COUPON.replace(', for = "2h"', ""))).run().owed
    [unpaid] = [batch for batch in owed if batch.ended_us is None]
    assert (len(unpaid.amounts), unpaid.plan.at_us) == (12, (82 * 60 + 20) * MINUTE)


def test_delay_of_a_coupon_is_measured_from_the_first_attempt_that_lacked_funds():
    steps = """{ kind = "script", steps = [
      { at = 2027-03-29T10:25:00, from = "bank", tx = "CASH_MINT", body = { account = "treasury/cash", amount = "1000.00 PHP" } },
    ] },"""  # noqa: E501
    text = COUPON.replace("1000000.00 PHP", "0.01 PHP").replace(
        "workload = [", f"workload = [{steps}"
    )
    first, *_ = build(load_text(text, overrides=["faults=[]"])).run().owed
    assert (first.plan.at_us, first.delay_us) == (82 * 60 * MINUTE, about(30 * MINUTE))


@pytest.mark.runs_shipped("overseas-retail-bond")
def test_each_page_of_an_offer_has_its_own_planned_time():
    result = build(load("overseas-retail-bond", ["consensus.signatures=fast"]), memoise=True).run()
    assert result.ok
    pages = [row.plan for row in result.measures.tables.requests.planned if row.succeeded]
    planned = {page.at_us for page in pages if page.type == "OFFER_SETTLE"}
    allotments = [batch for batch in result.owed if batch.kind == "allotment"]
    assert {batch.plan.at_us for batch in allotments} == planned
    assert len(planned) > 1


def test_steps_waiting_for_an_unanswered_request_count_as_held_and_as_open(tmp_path):
    loss = '{ kind = "crash", nodes = ["v0", "v1"], at = "3s" }'
    text = f"""schema = 6\nname = "x"\nduration = "30s"\nvalidators = 4\nfaults = [{loss}]
    consensus.signatures = "fast"\ncalendar.day = "5s"
    workload = [{{ kind = "market", stop = "25s" }}]"""
    (tmp_path / "x.toml").write_text(text)
    found = chainsim.run(tmp_path / "x.toml")
    outcomes, figures = found.requests["outcome"], found.summary.figures
    assert outcomes.count("held") == figures["transactions_held"] > 0
    assert len(outcomes) == figures["transactions_offered"]
    assert figures["transactions_open"] == outcomes.count("open") + outcomes.count("held")


MINTS = """
schema = 6
name = "mints"
duration = 2027-03-08T18:00:00
calendar = { start = 2027-03-08, hours = "09:00-17:00" }
validators = 4
faults = ["crash node=v0,v1 at=2027-03-08T09:00 for=3h"]
workload = [{ kind = "commodity", series = "GOLD", account = "ash/cash", price = 2500, bars = 1, bar = "400 oz", mint = "50 oz" }]
[genesis]
include = "none"
currencies = ["EUR"]
series = [{ id = "GOLD", instrument = "commodity" }]
parties = [
  { id = "treasury", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "ash", role = "bank", balance = ["1m EUR"] },
]
"""  # noqa: E501


def test_a_delayed_mint_is_reported_with_its_quantity(tmp_path):
    (tmp_path / "mints.toml").write_text(MINTS)
    summary = chainsim.run(tmp_path / "mints.toml").summary
    assert "1 of them (50.000 fine ounces)" in next(delays(summary.money.details, summary.clock))

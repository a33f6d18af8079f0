"""Figures and cut-offs under ``calendar.hours``, against values that follow from the scenario."""

import csv
from collections import defaultdict
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from chainsim.chain.export.tables import write_tables
from chainsim.dashboard.app import App
from chainsim.report.wording.outcome.verdict import verdict
from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_recorded, summarise
from chainsim.runs.follow_ups.failover import yearly_downtime
from chainsim.runs.follow_ups.loads.joint_load import steady_load
from chainsim.studies.planning.cost_figures import Idle
from chainsim.studies.planning.costs import Costs, measure
from chainsim.studies.planning.horizon import horizon_of
from chainsim.studies.planning.usage import Work
from scenarios.loader import ScenarioErrors, brief_toml, load, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.plan.openings import hours_of
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys
from tests.simulation.markets.opening_hours_market import market
from tests.unit.dashboard.support import in_view, live, screen, until

SECOND = 1_000_000
DAYS = '{ kind = "days", start = "0s" }'


def run(*workloads, **options):
    scenario = market(*workloads, **options)
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


def transfers(start, stop, rate="6/m", extra=""):
    times = f"start = 2027-03-{start}:00, stop = 2027-03-{stop}:00"
    amounts = 'smallest = "10.00 KES", largest = "10.00 KES"'
    return (
        f'{{ kind = "transfers", rate = "{rate}", arrivals = "even", {times}, {amounts}{extra} }}'
    )


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_outage_counts_as_downtime_only_until_closing_time_and_payments_miss_the_close(protocol):
    summary = run(
        transfers("26T09:00", "26T15:00"),
        outage=("26T10:30", "26T16:00"),
        settings=[f"consensus.protocol={protocol}"],
    )
    figures, missed = summary.figures, summary.settlement.value_date.missed_close
    assert (figures["uptime_ppm"], figures["time_down"]) == (250_000, 45 * SECOND)
    assert figures["longest_recovery"] >= 55 * SECOND
    assert figures["payments_missed_close"] == 4  # those of 11:00, 12:00, 13:00 and 14:00
    assert (figures["offered_rate"], figures["final_rate"]) == (360, 60)
    assert (missed.requested, missed.unsettled, missed.amounts) == (6, 0, {"KES": 4000})
    assert sum(payer.count for payer in missed.payers) == 4
    assert all(payer.amounts == {"KES": 1000 * payer.count} for payer in missed.payers)
    assert verdict(summary).startswith("40.00 KES missed the close and settled late (4 transfers)")
    payers = {it.party: it.late.count for it in summary.money.payers if it.late}
    assert payers == {it.party: it.count for it in missed.payers}


@pytest.mark.slow
def test_an_outage_at_night_costs_no_uptime_and_a_late_request_belongs_to_the_next_day():
    summary = run(DAYS, transfers("26T14:00", "26T19:00"), outage=("26T15:30", "30T08:00"))
    figures = summary.figures
    assert (figures["uptime_ppm"], figures["time_down"]) == (1_000_000, 0)
    assert figures["longest_recovery"] >= 165 * SECOND
    assert figures["payments_missed_close"] == 0


@pytest.mark.slow
def test_uptime_is_a_share_of_the_whole_last_day_although_the_run_ends_earlier():
    summary = run(transfers("26T09:00", "26T09:10"), outage=("26T10:00", "26T11:30"))
    assert summary.virtual_time_us < 150 * SECOND
    assert summary.figures["uptime_ppm"] == 750_000


@pytest.mark.slow
def test_uptime_and_rates_are_unknown_before_the_market_has_opened():
    summary = run(transfers("26T01:00", "26T04:00"), settings=['duration="50s"'])
    assert not {"uptime_ppm", "availability_ppm", "final_rate"} & summary.figures.keys()


@pytest.mark.slow
def test_payments_that_never_settle_miss_the_close():
    summary = run(
        transfers("26T09:00", "26T15:00"),
        settings=['faults=[{kind="crash", nodes=["v0","v1"], at="125s"}]', 'duration="160s"'],
    )
    missed = summary.settlement.value_date.missed_close
    assert (missed.count, missed.unsettled) == (2, 2)


def payment(at, shillings, deadline=None, sender="east"):
    body = f'source = "{sender}/cash", target = "issuer/cash", amount = "{shillings}.00 KES"'
    body += f", deadline = 2027-03-26T{deadline}:00" if deadline else ""
    kind = "PAYMENT_QUEUE" if deadline else "TRANSFER"
    return f'{{ at = 2027-03-26T{at}:00, from = "{sender}", tx = "{kind}", body = {{ {body} }} }}'


@pytest.mark.slow
def test_expired_payments_miss_the_close_but_other_refusals_do_not_and_each_is_listed(tmp_path):
    steps = [
        payment("09:10", 1),
        payment("09:20", 2, deadline="09:00"),
        payment("09:30", 3_000_000),
        payment("09:40", 4_000_000, deadline="10:00", sender="west"),
        payment("11:00", 5, deadline="12:00"),
        payment("11:30", 6),
    ]
    script = f'{{ kind = "script", steps = [{", ".join(steps)}] }}'
    scenario = market(DAYS, script, outage=("26T10:30", "26T16:00"))
    summary = run_recorded(scenario, tmp_path, "milestones")
    missed = summary.settlement.value_date.missed_close
    assert (missed.amounts, missed.unsettled_amounts) == (
        {"KES": 400_001_100},
        {"KES": 400_000_500},
    )
    # The four payments that failed, and coupons of 12,500.00 KES that no workload pays.
    assert verdict(summary).startswith(
        "7.01 million KES failed to settle (6 of 8 settlements); 6.00 KES missed the close"
    )
    assert summary.figures["payments_missed_close"] == 3
    assert summary.settlement.value_date.refused == 4
    write_tables(Path(summary.run_dir) / "chain.sqlite", tmp_path)
    rows = csv.DictReader((tmp_path / "requests.csv").read_text("utf-8").splitlines())
    paid = [row for row in rows if row["cut_off_outcome"]]
    assert [
        (it["payment_minor"], it["cut_off_outcome"], bool(it["settled_at"])) for it in paid
    ] == [
        ("100", "on-time", True),
        ("200", "failed", False),
        ("300000000", "failed", False),
        ("400000000", "expired", False),
        ("500", "expired", False),
        ("600", "late", True),
    ]
    shared = {(it["payee"], it["asset"], it["cut_off_at"]) for it in paid}
    assert shared == {("issuer/cash", "KES", "2027-03-26")}


@pytest.mark.slow
@pytest.mark.parametrize(("hours", "late"), [("09:00-15:00", 4), ("09:00-18:00", 0)])
def test_the_close_is_the_cut_off_for_coupons_and_queued_payments(hours, late):
    summary = run(
        DAYS,
        '{ kind = "coupons", start = "0s", pay_after = "140s", redeem_after = "141s" }',
        transfers("30T13:00", "30T15:00", extra=", queue = true"),
        outage=("30T12:30", "30T16:00"),
        settings=[f'calendar.hours="{hours}"'],
    )
    assert summary.figures["obligations_late"] == late  # two holders and two payments
    assert summary.figures["payments_missed_close"] == late // 2
    assert {it.due_us for it in summary.obligations.worst} <= {390 * SECOND}


@pytest.mark.slow
def test_opening_hours_do_not_change_the_digest_and_are_stored_in_the_summary():
    scenario = market(transfers("26T09:00", "26T11:00"))
    always = replace(scenario.calendar, hours=None)
    with_hours, without = (
        summarise(it, build(it).run(), 0) for it in (scenario, replace(scenario, calendar=always))
    )
    assert with_hours.digest == without.digest
    assert "payments_missed_close" not in without.figures
    stored = msgspec.json.decode(msgspec.json.encode(with_hours), type=RunSummary)
    assert stored.service.time_us("serving") == 60 * SECOND


def planned(*workloads, **options):
    """The times of a scenario's submissions by type, as clock hours of their day."""
    scenario = market(*workloads, **options)
    assert load_text(resolved_toml(scenario)) == scenario
    keys, found = Keys(1, "fast"), defaultdict(list)
    for it in submissions(scenario, make_genesis(scenario, keys), keys):
        found[it.type].append(24 * (it.at_us % scenario.calendar.day) / scenario.calendar.day)
    return found


def test_a_steady_load_without_times_sends_in_the_opening_hours_of_each_day():
    assert (
        planned('{ kind = "transfers", rate = "3/m", arrivals = "even" }')["TRANSFER"]
        == [9, 11, 13] * 3
    )


def test_a_slow_load_keeps_its_rate_across_nights():
    assert planned('{ kind = "requests", rate = "45/h", arrivals = "even" }')["NOOP"] == [9, 11, 13]


def test_random_arrivals_fill_the_opening_hours():
    times = planned('{ kind = "transfers", rate = "2/s", arrivals = "random" }')["TRANSFER"]
    assert len(times) == 360
    assert {int(hour) for hour in times} == set(range(9, 15))


@pytest.mark.parametrize(("extra", "count"), [("", 24), (", within_hours = true", 6)])
def test_workload_with_explicit_times_pauses_at_night_only_if_configured_to(extra, count):
    assert len(planned(transfers("26T12:00", "30T12:00", extra=extra))["TRANSFER"]) == count


@pytest.mark.parametrize("day", ["20s", "240s", "24h"])
def test_coupons_are_paid_after_the_opening_by_default(day):
    found = planned(DAYS, '{ kind = "coupons", start = "0s" }', settings=[f'calendar.day="{day}"'])
    assert 9 < found["COUPON_DECLARE"][0] < found["COUPON_PAY"][0] < 11


def test_invalid_opening_hours_give_one_error_and_no_follow_up_errors():
    with pytest.raises(ScenarioErrors) as caught:
        market('{ kind = "transfers", rate = "1/s" }', settings=['calendar.hours="15:00-09:00"'])
    assert [error.path for error in caught.value.errors] == ["calendar.hours"]


def test_brief_toml_keeps_an_explicit_workload_time_that_equals_the_usual_default():
    scenario = market('{ kind = "transfers", rate = "1/s", start = "1s", stop = "9s" }')
    assert load_text(brief_toml(scenario)).workload == scenario.workload


@pytest.mark.slow
def test_trades_without_times_settle_before_the_close():
    trades = 'kind = "dvp", rate = "30/m", series = "B31", between = ["east", "west"], units = 1'
    summary = run(DAYS, f"{{ {trades} }}", settings=['duration="200s"'])
    assert summary.obligations.counts == {"on-time": 27}
    with pytest.raises(ScenarioErrors, match="no time from start to stop for all steps of a trade"):
        market(f'{{ {trades}, step = "20s" }}')


def test_capacity_search_extends_the_workload_past_closing_time_without_a_pause():
    load = steady_load(market('{ kind = "transfers", rate = "1/s" }'))
    assert (load.start_us, load.stop_us) == (90 * SECOND, 150 * SECOND)
    [longer] = load.lasting(600 * SECOND).scenario.workload
    assert longer.steady_count(hours_of(load.scenario)) == 600


@pytest.mark.slow
def test_yearly_downtime_and_costs_count_the_same_business_days_before_a_leap_day():
    reliability = 'reliability.validator = { mtbf = "90d", mttr = "4h" }'
    scenario = market(settings=[reliability])
    [year] = horizon_of(scenario, None, None, None).years
    downtime = yearly_downtime(scenario, scenario.validators, scenario.reliability)
    assert (year.days, downtime.counted_hours_per_year) == (366, 6 * year.business_days)


@pytest.mark.slow
def test_yearly_downtime_counts_the_opening_hours_of_business_days():
    scenario = market(settings=['reliability.validator = { mtbf = "90d", mttr = "4h" }'])
    always = replace(scenario, calendar=replace(scenario.calendar, hours=None))
    part, whole = (yearly_downtime(it, it.validators, it.reliability) for it in (scenario, always))
    share = 260 * 6 / 8760  # 52 weeks and a Friday, less one holiday
    assert part.hours_per_year == pytest.approx(share * whole.hours_per_year)
    assert part.hours_per_year == pytest.approx(
        part.no_quorum.contributors[0].hours_per_year
        + sum(it.per_year * it.gap_us for it in part.failovers) / 3.6e9
    )
    assert part.availability == pytest.approx(1 - part.hours_per_year / (260 * 6))


@pytest.mark.slow
def test_daily_costs_scale_the_measured_load_to_the_length_of_the_opening_hours():
    scenario = market('{ kind = "transfers", rate = "20/m" }', settings=['duration="400s"'])
    costs = measure(scenario, horizon_of(scenario, None, None, None))
    assert costs.per_day(costs.final) == pytest.approx(6 * 60 * 20, rel=0.03)


def test_the_idle_cost_of_closed_hours_is_deducted_from_a_run():
    idle = Idle(virtual_time_us=10, lines={"a > b": 20}, work={"v0": Work(sent_bytes=5)})
    sizes = dict.fromkeys(("final", "blocks", "chain_bytes", "state_bytes", "grown_bytes"), 0)
    work = {"v0": Work(signatures=7, sent_bytes=100)}
    whole = Costs(virtual_time_us=80, lines={"a > b": 500}, work=work, idle=idle, **sizes)
    part = whole.without_idle(60)
    assert (part.virtual_time_us, part.lines) == (20, {"a > b": 380})
    assert part.work == {"v0": Work(signatures=7, sent_bytes=70)}


@pytest.mark.slow
def test_the_dashboard_shows_that_the_market_is_closed_and_what_missed_the_close():
    scenario = market(transfers("26T09:00", "26T18:00"), outage=("26T13:30", "26T15:30"))
    app = in_view(App(live(scenario), 1_000), "consensus")
    until(app.run, 50 * SECOND)
    assert "SERVICE  market closed; " in screen(app, 80, 24)
    until(app.run, 120 * SECOND)
    assert "market closed" not in screen(app, 80, 24)
    until(app.run, 165 * SECOND)
    assert "market closed; uptime 75.00 %" in screen(app, 80, 24)
    assert "final by value date" in screen(app, 200, 60)


@pytest.mark.parametrize(
    ("name", "types"),
    [
        ("stale-vault-attestation", {"COMMODITY_MINT", "COMMODITY_REDEEM"}),
        ("overseas-retail-bond", {"OFFER_SETTLE", "COUPON_PAY"}),
    ],
)
def test_metal_and_offers_settle_within_the_opening_hours(name, types):
    scenario, keys = load(name, ['calendar.hours="13:00-19:00"']), Keys(1, "fast")
    plan = submissions(scenario, make_genesis(scenario, keys), keys)
    times = [it.at_us for it in plan if it.type in types]
    assert times
    assert all(at_us in hours_of(scenario) for at_us in times)

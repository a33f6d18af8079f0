"""The steps that are due: worked cases, and generated markets against the register."""

import json
import re
import sqlite3
from contextlib import closing
from datetime import date, datetime, timedelta
from operator import attrgetter
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from click.testing import CliRunner
from msgspec.structs import replace

from chainsim.checks.money.terms import business_day
from chainsim.cli.real_nodes import submit
from chainsim.explore.generate.market.ledger import seeded
from chainsim.explore.generate.market.small_market import small_market
from chainsim.explore.sweep.ledger_run import _Run
from chainsim.processes.deployed import reading, routine
from chainsim.processes.deployed.collect import Collection
from chainsim.processes.deployed.deploy import deploy
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.monitoring import metrics
from chainsim.processes.deployed.orders import order_of, read_orders
from chainsim.processes.deployed.submit import OperatorClient, client_role
from chainsim.report.wording.settlements import obligations as wording
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace.recorder import Recorder
from nodes.ledger.conventions.terms import Terms
from nodes.ledger.due import DueStep, steps_due
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import OpeningBalance
from nodes.ledger.instruments.schedule import payment_day
from nodes.ledger.store.kinds import REDEEMED
from scenarios.loader import load, load_text
from tests.unit.ledger.support import COUPON_DAY, GENESIS, MILLION, PIB, RECORD_DAY, Desk, money
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.scenarios.own_market import MARKET

MONDAY = date(2021, 8, 23)
CASH = OpeningBalance(account="mof/proceeds", asset="PKR", amount=7 * MILLION)
UNFUNDED = replace(GENESIS, first_business_day=RECORD_DAY)
FUNDED = replace(UNFUNDED, balances=(*GENESIS.balances, CASH))


def run_routine(desk: Desk, until: date, party: str = "sbp") -> list[tuple[str, str]]:
    """Sends the party's file, and returns each line's type and code."""
    steps = routine.due_on(desk.ledger, until).ready_for(party)
    lines = routine.submit_file_text(steps, desk.ledger.height).splitlines() if steps else []
    orders = map(json.loads, lines)
    return [(it["type"], desk.do(party, it["type"], **it["body"]).code) for it in orders]


def test_missed_days_are_opened_in_order_each_with_its_own_payments() -> None:
    desk = Desk(FUNDED)
    due = routine.due_on(desk.ledger, MONDAY)
    assert [(it.type, it.due, due.is_overdue(it, MONDAY)) for it in due.steps] == [
        ("DAY_OPEN", RECORD_DAY, True),
        ("DAY_OPEN", COUPON_DAY, True),
        ("COUPON_DECLARE", COUPON_DAY, True),
        ("COUPON_PAY", COUPON_DAY, True),
        ("DAY_OPEN", MONDAY, False),
        ("FX_FIX", MONDAY, False),
    ]
    assert run_routine(desk, MONDAY, "mof") == []
    assert [code for _, code in run_routine(desk, MONDAY)] == ["OK"] * 5
    assert desk.ledger.balance("mof/proceeds", "PKR") == 0
    assert run_routine(desk, MONDAY) == []


def test_refused_and_partly_paid_coupon_is_listed_again_under_a_new_reference() -> None:
    desk = Desk(UNFUNDED)
    first = routine.submit_file_text(routine.due_on(desk.ledger, COUPON_DAY).ready_for("sbp"), 0)
    assert run_routine(desk, COUPON_DAY)[-1] == ("COUPON_PAY", "E_FUNDS")
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(7 * MILLION))
    desk.ok("sbp", "COUPON_PAY", series=PIB.id, number=2, limit=1)
    steps = routine.due_on(desk.ledger, COUPON_DAY).ready_for("sbp")
    assert json.loads(routine.submit_file_text(steps, desk.ledger.height))["reference"] not in first
    assert run_routine(desk, COUPON_DAY) == [("COUPON_PAY", "OK")]
    assert desk.ledger.balance("mof/proceeds", "PKR") == 0


def test_no_day_opens_past_the_record_date_of_a_floating_coupon_without_a_fixing() -> None:
    floater = replace(PIB, instrument="bond", terms=Terms(coupon_type="floating", record_days=1))
    desk = Desk(replace(FUNDED, series=(floater,)))
    assert run_routine(desk, MONDAY) == [("DAY_OPEN", "OK")]
    fixing = routine.due_on(desk.ledger, MONDAY).steps[0]
    assert fixing.due == date(2021, 2, 22)  # the coupon's period starts on the Saturday before
    assert fixing.needs == f"the rate by {RECORD_DAY}"
    desk.ok("sbp", "RATE_FIX", series=PIB.id, number=2, rate_e4=50_000)
    assert [code for _, code in run_routine(desk, MONDAY)] == ["OK"] * 4
    assert desk.ledger.balance("mof/proceeds", "PKR") == 2 * MILLION


def test_offer_that_settles_on_a_sunday_is_closed_and_settled_on_monday() -> None:
    desk = Desk(FUNDED)
    desk.open_day(RECORD_DAY)
    terms = {"amount": money(MILLION, PIB.id), "price_e4": 10**6}
    desk.ok("mof", "OFFER_OPEN", "sbp", id="o", settlement_date=date(2021, 8, 22), **terms)
    last = [("DAY_OPEN", "OK"), ("OFFER_CLOSE", "OK"), ("OFFER_SETTLE", "OK")]
    assert run_routine(desk, MONDAY)[-3:] == last


def test_accepted_trade_is_shown_only_to_its_sides() -> None:
    desk = Desk(FUNDED)
    desk.open_day(RECORD_DAY)
    one, two = "dealer-1/main", "dealer-2/main"
    legs = {
        "delivery": {"source": one, "target": two, "amount": money(MILLION, PIB.id)},
        "payment": {"source": two, "target": one, "amount": money(MILLION)},
    }
    desk.ok("dealer-1", "DVP_PROPOSE", id="t", counterparty="dealer-2", deadline_us=10**9, **legs)
    desk.ok("dealer-2", "DVP_ACCEPT", id="t")
    for party, is_shown in (("dealer-2", True), ("ali", False)):
        types = [it.type for it in routine.due_on(desk.ledger, RECORD_DAY, party).steps]
        assert ("DVP_SETTLE" in types) == is_shown
    assert run_routine(desk, MONDAY, "dealer-2") == [("DVP_SETTLE", "OK")]


@pytest.mark.parametrize(("deployed", "overdue"), [(RECORD_DAY, 4), (date(2026, 1, 5), 0)])
def test_unopened_days_are_overdue_unless_the_dates_are_historical(
    monkeypatch: pytest.MonkeyPatch, deployed: date, overdue: int
) -> None:
    monkeypatch.setattr(routine, "local_date", lambda: max(MONDAY, deployed))
    settings = SimpleNamespace(began=SimpleNamespace(date=lambda: deployed))
    folder: Any = SimpleNamespace(settings=settings, spec=SimpleNamespace(genesis=FUNDED))
    assert routine.count_overdue(folder, Desk(FUNDED).ledger) == overdue


def test_missed_exchange_rate_is_not_overdue_on_the_weekend() -> None:
    desk = Desk(FUNDED)
    run_routine(desk, COUPON_DAY)
    assert [it.type for it in steps_due(desk.ledger, COUPON_DAY)] == ["FX_FIX"]
    assert steps_due(desk.ledger, COUPON_DAY + timedelta(1)) == []


def test_cost_of_a_partly_paid_coupon_is_the_rest_and_is_hidden_from_others() -> None:
    desk = Desk(UNFUNDED)
    run_routine(desk, COUPON_DAY)
    desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(7 * MILLION))
    desk.ok("sbp", "COUPON_PAY", series=PIB.id, number=2, limit=1)
    due, rest = routine.due_on(desk.ledger, COUPON_DAY), desk.ledger.balance("mof/proceeds", "PKR")
    for party, costs in (("mof", [(rest, 0)]), ("ali", []), ("sbp", [])):
        steps = routine.with_amounts_owed(desk.ledger, due, party).steps
        assert [(it.cost.amount, it.cost.shortfall) for it in steps if it.cost] == costs


def test_no_day_is_written_for_a_year_without_holidays() -> None:
    desk = Desk(
        replace(GENESIS, first_business_day=date(2021, 12, 30), holidays=(date(2021, 1, 1),))
    )
    assert "the holidays of 2022" in [it.needs for it in steps_due(desk.ledger, date(2021, 12, 30))]
    until = date(2022, 1, 4)
    assert run_routine(desk, until) == [("DAY_OPEN", "OK")] * 2
    desk.ok("sbp", "HOLIDAYS_ADD", dates=[date(2022, 1, 3)])
    assert run_routine(desk, until) == [("DAY_OPEN", "OK")]
    assert [it.needs for it in steps_due(desk.ledger, until)] == ["the rate of PKR per USD"]


@pytest.mark.slow
@pytest.mark.parametrize(("days_ahead", "warns"), [(0, False), (1, True)])
def test_listing_shows_the_shortfall_and_warns_of_steps_after_today(
    tmp_path, monkeypatch, days_ahead: int, warns: bool
) -> None:
    day, bank = date(2027, 1, 1), tmp_path / "net/sbp"
    deploy(load_text(BOND.format(day=day).replace("2000.00", "600.00")), bank.parent, (), 7000)
    ledger = Ledger(Folder(bank.parent / "v0").spec.genesis)
    found = routine.with_amounts_owed(ledger, routine.due_on(ledger, day))
    monkeypatch.setattr(reading, "due", lambda *_, **__: (0, found))
    monkeypatch.setattr(routine, "local_date", lambda: day - timedelta(days_ahead))
    words = [str(bank), "--due", "--out", str(tmp_path / "due.jsonl")]
    out = CliRunner().invoke(submit.command, words).output
    assert "mof/cash owes 25.00 PKR\n" in out
    assert "mof/cash owes 1,000.00 PKR, and is 425.00 PKR short\n" in out
    assert ("4 steps dated after today" in out) == warns


@pytest.mark.slow
@pytest.mark.parametrize(("days", "state"), [(-3, "coming"), (0, "due"), (1, "overdue")])
def test_looking_ahead_calls_a_step_overdue_only_after_its_real_date(
    tmp_path, monkeypatch, days: int, state: str
) -> None:
    day, bank = date(2027, 1, 1), tmp_path / "net/sbp"
    deploy(load_text(BOND.format(day=day)), bank.parent, (), 7000)
    found = routine.due_on(Ledger(Folder(bank).spec.genesis), date(2027, 1, 20))
    monkeypatch.setattr(reading, "due", lambda *_, **__: (0, found))
    monkeypatch.setattr(routine, "first_real_day", lambda _: date.min)
    monkeypatch.setattr(routine, "local_date", lambda: day + timedelta(days))
    words = [str(bank), "--due", "--date", "2027-01-20"]
    out = CliRunner().invoke(submit.command, words).output
    assert f"{state:7} {day}  sbp: COUPON_PAY" in out
    assert "coming  2027-01-04  sbp: DAY_OPEN" in out
    steps = json.loads(CliRunner().invoke(submit.command, [*words, "--json"]).output)["steps"]
    assert {it["due"] for it in steps if it["overdue"]} == ({str(day)} if days > 0 else set())


@pytest.mark.slow
def test_a_deployment_keeps_its_weekend_in_the_steps_that_are_due(tmp_path) -> None:
    deploy(load_text(MARKET, overrides=["genesis.calendar=country:EG"]), tmp_path / "net", (), 7000)
    genesis = Folder(tmp_path / "net/central").spec.genesis
    assert (genesis.accounts[0].cash_account, genesis.policies.has_cap) == ("east/cash", False)
    steps = steps_due(Ledger(genesis), date(2027, 2, 7))
    assert [it.due.day for it in steps if it.type == "DAY_OPEN"] == [1, 2, 3, 4, 7]


# Old version: the request needs an upgrade of the rules.
@pytest.mark.slow
def test_request_file_names_the_upgrade_only_as_a_condition(tmp_path) -> None:
    scenario = BOND.format(day=date(2027, 1, 1)).replace(
        "[genesis]", "[genesis]\nrules_version = 3"
    )
    deploy(load_text(scenario), tmp_path / "net", (), 7000)
    body = 'series = "B", party = "bank", rate = 0'
    words = [str(tmp_path / "net/mof"), "TAX_RATE_SET", "--body", body, "--request"]
    out = CliRunner().invoke(submit.command, [*words, str(tmp_path / "tax.json")]).output
    assert "needs rules version 4 or later. If the network isn't upgraded" in out


def test_listing_ends_a_year_after_the_business_day() -> None:
    assert routine.due_on(Desk(FUNDED).ledger, date.max).until == RECORD_DAY + timedelta(366)


@pytest.mark.slow
async def test_deployment_lists_an_overdue_coupon_and_measures_its_lateness_in_real_time(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    scenario = SCENARIO.replace('"cash"', '"market"') + "calendar = { start = 2021-03-05 }"
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    bank, file = network.folders["sbp"], tmp_path / "due.jsonl"
    await network.start()
    for day in ("2021-03-05", "2021-03-08"):
        await network.submit("sbp", order_of(bank, "DAY_OPEN", f"date = {day}").operation)
    await trio.sleep(45)
    assert "chainsim_overdue_steps 3\n" in metrics(network.services["v0"])
    for count in (3, 0):
        with OperatorClient.opened(bank, client_role(bank, ())) as client:
            answer = await client.ask("due", "2021-03-08", 10**7, settles=True)
        file.write_text(routine.submit_file_text(answer.due.ready_for("sbp"), answer.height))
        orders = read_orders(bank, file)
        assert len(orders) == count
        if orders:
            assert (await network.submit("sbp", orders)).ok
    assert "chainsim_overdue_steps 0\n" in metrics(network.services["v0"])
    await network.stop(*VALIDATORS)
    found = Collection([network.root], 100_000)
    owed = found.play(found.scenario, Recorder).result.obligations
    assert [(it.outcome, it.late_minutes) for it in owed.totals] == [("late", 1)] * 2
    assert re.fullmatch(r"4[5-7](\.\d+)? s late", wording.result(owed.worst[0], owed.day_us))
    assert found.real_calendar is None


BOND = """
name = "bond"
duration = "5s"
validators = 4
calendar.start = {day}
[genesis]
include = "none"
parties = [
    {{ id = "mof", role = "ministry" }}, {{ id = "sbp", role = "sbp" }},
    {{ id = "bank", role = "dealer" }},
]
accounts = [
    {{ id = "mof/cash", owner = "mof", balance = ["2000.00 PKR"] }},
    {{ id = "bank/main", owner = "bank", balance = ["1000.00 PKR B"] }},
]
[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2026-07-01
maturity_date = {day}
denomination = "1000.00 PKR"
issuer_account = "mof/cash"
coupon = 5
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("days_ago", "pays", "outcome"), [(3, True, "late"), (3, False, "unpaid"), (0, True, "on-time")]
)
async def test_lateness_follows_the_real_calendar_although_the_ledger_is_behind(
    tmp_path, nursery, autojump_clock, monkeypatch, days_ago: int, pays: bool, outcome: str
) -> None:
    now = datetime.fromtimestamp(18 * 10**8).astimezone()  # the network's clock
    day = now.date() - timedelta(days_ago)
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, BOND.format(day=day))
    bank, file = network.folders["sbp"], tmp_path / "due.jsonl"
    await network.start()
    due = routine.due_on(network.services["v0"].validator.ledger, routine.calendar_date(bank, None))
    assert {due.is_overdue(it, now.date()) for it in due.steps if it.due == day} == {
        outcome != "on-time"
    }
    if pays:
        file.write_text(routine.submit_file_text(due.ready_for("sbp"), 0))
        assert (await network.submit("sbp", read_orders(bank, file))).ok
    await network.stop(*VALIDATORS)
    found = Collection([network.root], 100_000)
    summary = run_recorded(found.scenario, tmp_path / "runs", "milestones", player=found.play)
    owed = summary.obligations
    with closing(sqlite3.connect(Path(summary.run_dir, "chain.sqlite"))) as stored:
        ends = stored.execute("SELECT substr(ended_at, 1, 16) FROM obligations").fetchall()
    assert ends == [(f"{now:%F %R}" if pays else None,)] * 2
    minutes = days_ago and ((days_ago - 1) * 24 + now.hour) * 60 + now.minute
    assert [(it.outcome, it.late_minutes) for it in owed.totals] == [(outcome, minutes)] * 2


KINDS = {
    "COUPON_PAY": "coupon",
    "REDEEM": "redemption",
    "AUCTION_SETTLE": "sale",
    "OFFER_SETTLE": "sale",
    "DVP_SETTLE": "trade",
}


def _subject(step: DueStep) -> tuple[str, ...]:
    return KINDS[step.type], *(str(value) for _, value in step.fields)


def compare_with_the_register(seed: int) -> int:
    """After each block, every open obligation that is due has a step, and every step that the
    register knows is due on the same date. Returns the number of obligations compared."""
    run = _Run(small_market(seeded(load("explore-money"), seed)), "")
    assert run.suite.audit is not None
    register, books, compared = run.suite.audit.followers[-1].__self__, run.suite.audit.books, 0

    def blocks() -> Any:
        nonlocal compared
        for block in run.planned():
            yield block
            if (today := books.today) is None:
                continue
            listed = {_subject(it): it for it in steps_due(run.ledger, today) if it.type in KINDS}
            owed = {}
            for it in filter(attrgetter("is_owed"), register.rows(today)):
                if it.ended_us is None and it.due.date and it.due.date <= today:
                    if it.kind in ("coupon", "redemption"):
                        owed[it.kind, it.series, *filter(None, [it.reference])] = it.due.date
                    elif it.kind != "trade":  # an auction can't settle after the redemption
                        if it.reference in books.offers or not run.ledger.get(REDEEMED, it.series):
                            owed["sale", it.reference] = it.due.date
                    elif it.reference not in books.matched:
                        owed["trade", it.reference] = it.due.date
            for id_, offer in books.offers.items():
                if offer.terms.direct and offer.status == "OPEN" and ("sale", id_) in owed:
                    # It takes orders for one more business day, and routine waits for those.
                    owed["sale", id_] = business_day(owed["sale", id_], 2, books.closed)
                    if today < owed["sale", id_]:
                        del owed["sale", id_]
            assert owed.keys() <= listed.keys(), (seed, owed.keys() - listed.keys())
            for subject, step in listed.items():
                if subject[0] == "trade":
                    assert subject in owed, (seed, step)
                elif subject in owed:
                    assert step.due == payment_day(owed[subject], run.ledger.closed), (seed, step)
            compared += len(owed)

    assert run.execute(blocks()) == ()
    return compared


@pytest.mark.slow
def test_every_due_obligation_of_generated_markets_has_a_step() -> None:
    assert sum(map(compare_with_the_register, range(3))) > 0


def test_no_step_is_due_before_the_first_business_day() -> None:
    ledger, first = Ledger(GENESIS), GENESIS.first_business_day
    assert steps_due(ledger, first - timedelta(1)) == []
    assert steps_due(ledger, first)[0].type == "DAY_OPEN"

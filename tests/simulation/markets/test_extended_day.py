"""``calendar.extension``, and the extension that a run without it would have needed."""

from datetime import date

import msgspec
import pytest

from chainsim.report.wording.settlements.extension import describe
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.money.totals import Settlements
from chainsim.runs.build import build
from scenarios.loader import ScenarioErrors
from tests.cases import sized
from tests.simulation.markets.opening_hours_market import market

pytestmark = pytest.mark.slow

MINUTE = 60_000_000
HOUR = 60 * MINUTE
QUORUM = '["v0", "v1"]'
DAYS = '{ kind = "days", start = "0s", per_usd = { KES = 130 } }'
COUPONS = '{ kind = "coupons", start = "0s" }'
AUCTION = """{ kind = "auction", id = "a", series = "B31", target = "50000.00 KES", \
opens = 2027-03-26T09:30:00, first_bid = 2027-03-26T10:00:00, closes = 2027-03-26T12:00:00, \
allots = 2027-03-26T13:00:00, settles = 2027-03-26T14:00:00, settlement_days = 0, \
bids = [{ dealer = "east", amount = "50000.00 KES", price = 99.5 }] }"""


def log(time="14:00", day=26, amount=100, more="", queue="true"):
    row = f'date = 2027-03-{day}, time = "{time}", from = "east", to = "west"'
    row += f', amount = "{amount}.00 KES"{more}'
    return f'{{ kind = "log", queue = {queue}, rows = [{{ {row} }}] }}'


def expiring(deadline):
    body = 'source = "east/cash", target = "west/cash", amount = "100.00 KES"'
    step = 'at = 2027-03-26T14:00:00, from = "east", tx = "PAYMENT_QUEUE"'
    step += f", body = {{ {body}, deadline = 2027-03-26T{deadline}:00 }}"
    return f'{{ kind = "script", steps = [{{ {step} }}] }}'


def crash(at="26T11:00", until="26T16:30", nodes=QUORUM):
    end = f", until = 2027-03-{until}:00" if until else ""
    return f'{{ kind = "crash", nodes = {nodes}, at = 2027-03-{at}:00{end} }}'


def run(workloads, faults=(), extension_us=0, end="30T23:00", day="240s"):
    """A run of a market that closes at 15:00, and pays a coupon on the 30th."""
    settings = [f"faults=[{', '.join(faults)}]", f"duration=2027-03-{end}:00"]
    settings += [f"calendar.day={day}", f"calendar.extension={extension_us}us"]
    return build(market(DAYS, COUPONS, *workloads, settings=settings)).run()


@pytest.mark.parametrize(
    ("workload", "fault"),
    [
        pytest.param(log(), crash(), id="queued payment"),
        pytest.param(log(more=', quantity = "10000.00 KES B31"'), crash(), id="trade"),
        pytest.param(AUCTION, crash(), id="auction"),
        pytest.param(log(), crash("30T08:00", "30T16:30"), id="coupon"),
        *sized(
            [],
            [
                pytest.param(log(queue="false"), crash(), id="transfer"),
                pytest.param(expiring("20:00"), crash(), id="later deadline"),
                pytest.param(AUCTION, crash(nodes='["agent"]'), id="absent central bank"),
            ],
        ),
    ],
)
def test_needed_extension_is_the_shortest_with_which_nothing_is_late(workload, fault) -> None:
    plain = run([workload], [fault])
    needed_us = plain.money.extension.needed_us
    assert (plain.money.extension.kind, plain.money.extension.used_us) == ("needed", 0)
    assert 90 * MINUTE < needed_us < 3 * HOUR
    assert plain.money.count("late") == plain.money.extension.outstanding

    enough, short = (run([workload], [fault], us) for us in (needed_us, needed_us - 1))
    assert enough.digest == plain.digest
    assert enough.money.count("on_time") == plain.money.count("due")
    assert (enough.money.extension.kind, enough.money.extension.used_us) == ("used", needed_us)
    assert short.money.missed_close
    assert (short.money.extension.kind, short.money.extension.needed_us) == ("needed", needed_us)


@pytest.mark.parametrize(
    ("allowed_us", "concerns", "words"),
    [
        (0, ("late",), "an extension of 31 min would have been needed"),
        (3 * HOUR, ("extended",), "the day was extended by 31 min"),
        (
            2 * MINUTE,
            ("late", "extended"),
            "the day was extended by 2 min, but an extension of 31 min would have been needed",
        ),
    ],
)
def test_real_day_stays_open_only_until_an_absent_bank_has_paid(allowed_us, concerns, words):
    result = run([log()], [crash(until="26T15:30", nodes='["east"]')], allowed_us, day="24h")
    outcome = outcome_of(result)
    assert (outcome.tone, outcome.concerns) == ("warning", (*concerns, "unserved"))
    stored = msgspec.json.decode(msgspec.json.encode(result.money), type=Settlements)
    assert describe(stored.extension) == words


def test_payments_that_settle_before_the_close_or_are_requested_after_it_extend_nothing() -> None:
    result = run([log(), log("15:30")], extension_us=3 * HOUR)
    assert not result.money.extension
    assert outcome_of(result).tone == "good"


def test_extension_does_not_move_a_deadline_of_the_payment() -> None:
    before, after = (run([expiring(at)], [crash()], 5 * HOUR).money for at in ("14:30", "15:20"))
    assert before.count("failed") == after.count("failed") == 1
    assert not before.extension
    assert describe(after.extension).startswith("the day was extended by 20 min, but no extension")


def test_unfunded_payment_uses_the_whole_extension_and_stays_unpaid() -> None:
    money = run([log(), log("14:30", amount=5_000_000)], [crash()], 5 * HOUR).money
    assert (money.count("on_time"), money.count("failed")) == (3, 1)
    assert (money.extension.used_us, money.extension.needed_us) == (5 * HOUR, None)
    assert (money.extension.settled, money.extension.outstanding) == (1, 2)
    assert "saved 1 settlement, but none saves the rest" in describe(money.extension)


def test_no_extension_is_enough_for_an_outage_past_midnight() -> None:
    money = run([log()], [crash(until="30T01:00")], 9 * HOUR).money
    assert money.count("late") == 1
    assert (money.extension.kind, money.extension.needed_us) == ("impossible", None)


@pytest.mark.parametrize("nodes", [QUORUM, '["east"]'])
def test_needed_extension_is_unknown_if_the_run_ends_in_the_outage(nodes) -> None:
    extension = run([log(day=30)], [crash("30T11:00", "", nodes)], end="30T17:00").money.extension
    assert (extension.kind, extension.needed_us) == ("unknown", None)
    assert describe(extension).startswith("no extension up to the end of the run would have saved")


def test_run_that_ends_during_the_extension_does_not_hide_an_unpaid_payment() -> None:
    money = run([log(day=30)], [crash("30T11:00", "")], 3 * HOUR, end="30T17:00").money
    assert (money.count("failed"), money.count("open")) == (1, 0)
    assert (money.extension.kind, money.extension.used_us) == ("unknown", 2 * HOUR)


def test_payment_under_way_at_the_end_keeps_its_value_date_within_the_extension() -> None:
    result = run([log(day=30)], [crash("30T11:00", "30T17:00")], 5 * HOUR, end="30T17:00")
    assert (result.value_date.on_time, result.value_date.late) == (3, 0)


def test_longest_of_several_extended_days_is_reported() -> None:
    faults = [crash(), crash("30T11:00", "30T19:00")]
    extension = run([log(), log(day=30)], faults, 9 * HOUR).money.extension
    assert (extension.days, extension.date) == (2, date(2027, 3, 30))
    assert describe(extension).startswith("2 days were extended by up to 4 h")


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("calendar.extension=541m", "can't cross midnight; expected at most 540m"),
        ('calendar={ start = 2027-03-26, extension = "1h" }', "needs a close"),
    ],
)
def test_extension_needs_a_close_and_ends_by_midnight(setting, message) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        market(DAYS, settings=[setting])

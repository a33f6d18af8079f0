"""What a plan assumes of a series that names a contract, and what it sends for such a series."""

import pytest

from nodes.ledger import transactions as tx
from scenarios.errors import ScenarioError, ScenarioErrors
from scenarios.loader import load_text
from scenarios.plan.order import body_of
from scenarios.plan.submissions import plan_of

MARKET = """
schema = 6
name = "governed"
validators = 4
duration = "29s"
calendar = { start = 2027-03-01, day = "10s" }
contracts.note.code = "chainsim.examples.contracts.repo:Repo"
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "treasury", role = "ministry" },
  { id = "central", role = "central-bank" },
  { id = "ann", role = "bank", balance = ["9000 USD", "5000 USD NOTE"] },
  { id = "bob", role = "bank", balance = ["9000 USD", "5000 USD NOTE"] },
]
genesis.series = [
  { id = "NOTE", instrument = "bond", maturity_date = 2030-03-01, price = 90, contract = "note" },
]
"""
SALE = '{ at = "5s", sell = "1000 USD NOTE", from = "ann", to = "bob" }'
FIXING = '{ at = "3s", fix = "NOTE", price = 150 }'
DVP = '{ kind="dvp", series="NOTE", between=["ann", "bob"], securities="cash", rate="1/s" }'
TRADES = '{ kind = "trades", rate = "1/s" }'
OFFER = '{ kind="offer", series="NOTE", amount="10 USD", accounts=["ann/cash"], close="8s" }'


def error_of(lines: str) -> ScenarioError:
    with pytest.raises(ScenarioErrors) as raised:
        load_text(MARKET + lines, "governed")
    (error,) = raised.value.errors
    return error


def proposals(lines: str) -> dict[int, tx.DvpPropose]:
    bodies = {step.at_us: body_of(step) for step in plan_of(load_text(MARKET + lines, "governed"))}
    return {at_us: body for at_us, body in bodies.items() if isinstance(body, tx.DvpPropose)}


def test_sale_without_a_price_is_refused_despite_an_opening_price() -> None:
    error = error_of(f"steps = [{SALE}]")
    assert error.path == "steps[0].price"
    assert error.message == (
        "the contract note governs NOTE, so its price is unknown; state `price` or `for`, or first "
        'set one with a step { fix = "NOTE", price = PRICE }'
    )


@pytest.mark.parametrize(
    ("lines", "path"),
    [
        (f"steps = [{SALE}, {FIXING.replace('3s', '7s')}]", "steps[0].price"),
        (
            f'steps = [{{ issue = "10 USD NOTE", to = "ann", price = 99 }}, {SALE}]',
            "steps[1].price",
        ),
        ('steps = [{ issue = "10 USD NOTE", to = "ann" }]', "steps[0].price"),
        (f"workload = [{DVP}]", "workload[0].series"),
        (f"workload = [{TRADES}]", "workload[0]"),
        (f"workload = [{OFFER}]", "workload[0].price"),
    ],
    ids=["later fixing", "price of an issue", "issue", "dvp", "trades", "offer"],
)
def test_no_deal_guesses_the_price(lines: str, path: str) -> None:
    error = error_of(lines)
    assert (error.path, "price is unknown" in error.message) == (path, True)


@pytest.mark.parametrize("steps", [f"{FIXING}, {SALE}", SALE.replace(" }", ", price = 150 }")])
def test_sale_takes_its_own_price_or_that_of_a_fixing(steps: str) -> None:
    (proposal,) = proposals(f"steps = [{steps}]").values()
    assert proposal.payment.amount == tx.Money("USD", 150_000)


@pytest.mark.parametrize("workload", [DVP, TRADES], ids=["dvp", "trades"])
def test_random_trades_begin_with_the_first_fixing(workload: str) -> None:
    trades = proposals(f"steps = [{FIXING.replace('3s', '8s')}]\nworkload = [{workload}]")
    assert min(trades) >= 8_000_000
    for trade in trades.values():
        assert 1.49 < trade.payment.amount.amount / trade.delivery.amount.amount < 1.51


def servicing(lines: str = "", *overrides: str) -> list[tuple[float, str]]:
    """The time in seconds and the type of each planned step that pays holders."""
    plan = plan_of(load_text(MARKET + lines, "governed", overrides))
    types = ("COUPON_PAY", "PAY_DUE", "REDEEM")
    return [(step.at_us / 10**6, step.type) for step in plan if step.type in types]


@pytest.mark.parametrize(
    ("workloads", "times"),
    [
        ("", [4.2, 14.2, 24.2]),
        ('{ kind = "coupons", pay_after = "3s" }', [3.2, 13.2, 23.2]),
        ('{ kind = "coupons", page = 1 }', [4.4, 4.6, 14.4, 14.6, 24.4, 24.6]),
        ('{ kind = "coupons", series = ["NOTE"] }, { kind = "coupons" }', [4.2, 14.2, 24.2]),
        ('{ kind = "days", start = "1s", count = 2 }', [5.2, 15.2]),
    ],
    ids=["implied", "stated", "paged", "twice", "later and fewer days"],
)
def test_what_is_due_is_paid_once_on_each_open_day(workloads: str, times: list[float]) -> None:
    assert servicing(f"workload = [{workloads}]") == [(time, "PAY_DUE") for time in times]


@pytest.mark.parametrize(
    ("overrides", "times"),
    [
        (("calendar.day=1s", "duration=2s"), [0.3, 1.3]),
        (("duration=3s",), []),
        (  # from Friday to Monday, after the opening
            ("calendar={ start = 2027-03-05, hours = '09:00-17:00' }", "duration=96h"),
            [9 * 3600 + 4.2, 81 * 3600 + 4.2],
        ),
    ],
    ids=["short days", "short run", "real days"],
)
def test_implied_payments_fit_any_calendar(overrides: tuple[str, ...], times: list[float]) -> None:
    assert servicing("", *overrides) == [(time, "PAY_DUE") for time in times]


def test_declared_payments_come_between_the_last_coupon_and_the_redemption() -> None:
    terms = "issue_date=2026-03-02", "maturity_date=2027-03-02", "coupon=5"
    steps = servicing("", *(f"genesis.series[0].{term}" for term in terms))
    assert steps[1:4] == [(14, "COUPON_PAY"), (14.2, "PAY_DUE"), (18, "REDEEM")]


def test_saved_run_gets_no_workload_that_it_lacked() -> None:
    assert load_text(MARKET, "governed", stored=True).workload == ()


@pytest.mark.parametrize(
    "workload",
    [TRADES, '{ kind = "transfers", rate = "1/s" }', '{ kind = "intraday-credit", haircut = 5 }'],
    ids=["trades", "transfers", "credit"],
)
def test_no_workload_picks_a_sender_that_belongs_to_a_contract(workload: str) -> None:
    pool = '{ id = "pool", role = "bank", contract = "note", balance = ["9 USD", "900 USD NOTE"] },'
    text = MARKET.replace('  { id = "ann"', f'{pool} {{ id = "ann"')
    plan = plan_of(load_text(f"{text}steps = [{FIXING}]\nworkload = [{workload}]", "governed"))
    assert {step.party for step in plan} == {"central", "ann", "bob"}


def test_private_issuer_takes_no_part_in_random_trades_of_its_debt() -> None:
    issuer = '{ id = "cat", role = "bank", balance = ["9000 USD", "5000 USD NOTE"] },'
    text = MARKET.replace('  { id = "ann"', f'{issuer} {{ id = "ann"')
    text += f"steps = [{FIXING}]\nworkload = [{TRADES}]"
    plan = plan_of(load_text(text, "governed", ["genesis.series[0].issuer_account=cat/cash"]))
    assert {step.party for step in plan} == {"central", "ann", "bob"}

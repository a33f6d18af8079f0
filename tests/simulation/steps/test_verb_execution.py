"""A verb waits for an absent party, stops at a refusal, and releases what it has taken."""

import datetime
import tomllib
from collections import Counter
from pathlib import Path

import pytest

import chainsim
from chainsim.explore.shrink.passes import drop_workload, spelt_out
from chainsim.studies.attack.market import AttackedMarket
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.receipts import readable
from chainsim.testing import WrongUse
from nodes.ledger.store.kinds import DVP
from scenarios.plan.submissions import plan_of
from tests.cases import sized
from tests.simulation.steps.verb_market import (
    codes,
    executed,
    market,
    outcomes,
    ran,
    reserved,
    started,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

# Old version: up to rules version 8, an issue of debt goes through an auction or an offer that
# settles later. Up to version 12, a day has one price.
EARLIER = "schema = 5\n"
GOLD = '{ issue = "5 oz GOLD", to = "north" }'
PAUSE = 'from = "ministry", cosigners = ["cb"], body = {}'


def away(party: str, at: str, length: str) -> str:
    return f'faults = [{{ kind = "isolate", node = "{party}", at = "{at}", for = "{length}" }}]\n'


# Absence


def verb_market() -> dict:
    document = tomllib.loads(Path(__file__).with_name("verb_market.toml").read_text("utf-8"))
    return document | {"consensus": {"signatures": "fast"}}


TARGETS = ("v0", "v1", "v2", "v3", "ministry", "cb", "regulator", "vault", "alice", "bob")
STARTS_MS = (0, 1400, 1550, 1700, 1850, 2000, 9950, 10150, 10350, 10550)
"""Most of these fall between two transactions of a verb."""


@pytest.mark.diagonal
@pytest.mark.parametrize("kind", ["crash", "isolate"])
@pytest.mark.parametrize("target", TARGETS)
def test_verb_market_completes_under_any_fault_of_ten_seconds(kind, target):
    document, turn = verb_market(), TARGETS.index(target) + 5 * (kind == "crash")
    for at_ms in sized([STARTS_MS[turn % 10]], STARTS_MS):
        fault = {"kind": kind, "node": target, "at": f"{at_ms}ms", "for": "10s"}
        run = chainsim.run(chainsim.load(document | {"faults": [*document["faults"], fault]}))
        assert (at_ms, run.failures, reserved(run)) == (at_ms, (), 0)
        assert sorted(codes(run)) == ["E_FROZEN", *["OK"] * 6]


@pytest.mark.diagonal
@pytest.mark.parametrize("buyer", ["south", "ida"])
@pytest.mark.parametrize("wait", ["", ", wait = true", ", wait = false"])
def test_issue_waits_for_an_absent_buyer_and_extends_nothing(buyer, wait):
    issue = f'steps = [{{ at = "60s", issue = "100 USD BOND", to = "{buyer}"{wait} }}]'
    run = ran(away(buyer, "50s", "3h") + issue)
    assert codes(run) == ["OK"]
    assert "NOOP" not in executed(run)
    assert not run.summary.settlement.extended_offers
    assert not any(auction.extended_us for auction in run.summary.settlement.auctions)


def test_issue_settles_after_an_outage_over_midnight():
    net = started()
    ministry = net.party("ministry", timeout="3d")
    issue = ministry.send.issue("500 USD BOND", to="ida")
    net.run_for("86385s")
    net.crash("v0", "v1", "v2", "v3", for_="30s")
    assert ministry.wait(issue)[0].ok
    assert net.balance("ida/cash", "BOND") == 500_00


def test_order_that_comes_after_the_next_opening_lapses_and_is_cleaned_up():
    issue = 'steps = [{ at = "23h", issue = "100 USD BOND", to = "ida" }]'
    run = ran(EARLIER + away("ida", "22h", "3h") + issue)
    assert codes(run) == ["E_LATE"]
    assert executed(run) == ["OFFER_OPEN", "SUBSCRIBE E_LATE", "OFFER_CLOSE", "OFFER_SETTLE"]


@pytest.mark.diagonal
@pytest.mark.parametrize("wait", ["true", "false"])
@pytest.mark.parametrize(
    ("verb", "absent", "ending"),
    [
        ('issue = "100 USD BOND", to = "south"', "south", "AUCTION_SETTLE"),
        ('issue = "100 USD BOND", to = "south"', "cb", "AUCTION_SETTLE"),
        ('issue = "100 USD BOND", to = "ida"', "ida", "OFFER_SETTLE"),
        (
            'sell = "1 oz GOLD", from = "north", to = "south", for = "9 USD"',
            "south",
            "DVP_CANCEL E_DEADLINE",
        ),
        ('issue = "1 oz GOLD", to = "south"', "vault", "VAULT_ATTEST"),
    ],
)
def test_verb_is_given_up_after_24_hours_and_leaves_nothing(verb, absent, ending, wait):
    rules = EARLIER if ending == "AUCTION_SETTLE" else ""
    run = ran(
        rules
        + away(absent, "50s", "25h")
        + f'steps = [{GOLD}, {{ at = "60s", wait = {wait}, {verb} }}]'
    )
    assert codes(run) == ["OK", "E_DEADLINE"]
    assert f"incomplete after 24 hours), after {absent} had become absent" in outcomes(run)[1]
    assert ending in executed(run)[2:]
    assert executed(run).count("COMMODITY_MINT") == 1
    assert "BOND" not in run.balances["asset"]
    assert len(run.failures) == 1


def test_sale_ends_at_its_deadline_with_its_true_outcome_whenever_the_seller_leaves():
    reached = set()
    for delay_ms in range(40, 280, 30):
        net = started(f"steps = [{GOLD}]")
        north, south = net.party("north", timeout="25h"), net.party("south")
        south.submit("NOOP", {})
        sale = north.send.sell("1 oz GOLD", to="south", for_="100 USD")
        net.run_for(f"{delay_ms}ms")
        net.isolate("north", for_="30h")
        at_deadline = north.wait(sale)[0]
        is_paid = south.balance().free("USD") == 1900_00
        assert is_paid or south.balance().free("USD") == 2000_00
        final = north.wait(sale)[0]
        assert (final.code, "24 hours" in final.detail) == (
            ("OK", False) if is_paid else ("E_DEADLINE", True)
        )
        reached.add((at_deadline.type, at_deadline.code, is_paid))
    assert {("DVP_SETTLE", "E_DEADLINE", False), ("DVP_SETTLE", None, True)} <= reached


@pytest.mark.parametrize("buyer", ["south", "ida"])
def test_comparison_blames_only_the_absent_buyer_of_a_failed_issue(buyer):
    issue = f'steps = [{{ at = "10h", issue = "500 USD BOND", to = "{buyer}" }}]'
    run = ran(away(buyer, "9h", "26h") + 'expect.beside = "undisturbed"\n' + issue)
    causes = {(it.cause.kind, it.cause.party) for it in run.summary.changes.receipts}
    assert causes == {("absent", buyer)}


def test_verb_that_is_given_up_counts_as_expired_and_not_as_refused():
    run = ran(
        away("vault", "50s", "30h") + 'steps = [{ at = "60s", issue = "1 oz GOLD", to = "west" }]'
    )
    assert [(it.ground, it.code) for it in run.summary.money.setbacks] == [("expired", "")]


def test_lone_payment_has_no_deadline_but_others_stop_waiting_for_it():
    steps = """steps = [
      { at = "60s", wait = true, pay = "1 USD", from = "west", to = "north" },
      { issue = "100 USD BOND", to = "north" }]"""
    run = ran(away("west", "50s", "30h") + steps)
    assert codes(run) == ["OK", "OK"]
    assert executed(run)[-2:] == ["OFFER_SETTLE", "TRANSFER"]


def test_kit_reports_the_deadline_when_it_comes():
    net = started()
    net.party("vault").submit("NOOP", {})
    net.crash("vault", for_="40h")
    result = net.party("ministry", timeout="3d").issue("1 oz GOLD", to="north")
    assert (result.code, net.now_us // 3_600_000_000) == ("E_DEADLINE", 24)


# Order


@pytest.mark.parametrize(
    ("first", "second", "is_overtaken"),
    [
        ("", "", True),
        (", wait = true", "", False),
        ("", ", wait = true", False),
        (", wait = true", ", wait = false", True),
    ],
)
def test_only_a_strict_verb_keeps_its_order_during_an_absence(first, second, is_overtaken):
    steps = f"""steps = [
      {{ at = "60s", pay = "1 USD", from = "west", to = "north"{first} }},
      {{ at = "70s", redeem = "500 USD", from = "north"{second} }}]"""
    order = executed(ran(away("west", "50s", "1h") + steps))
    assert order == (["CASH_BURN", "TRANSFER"] if is_overtaken else ["TRANSFER", "CASH_BURN"])


@pytest.mark.parametrize(
    ("verb", "waits"),
    [
        ('pay = "3500 USD", from = "north", to = "south", reference = "r"', True),
        ('pay = "3000 USD", from = "north", to = "south", reference = "r"', False),
        ('issue = "3500 USD BOND", to = "north"', True),
        ('issue = "3500 USD BOND", to = "north", price = 85', False),
    ],
)
def test_step_with_one_attempt_waits_for_an_absent_party_only_if_it_needs_its_money(verb, waits):
    steps = f"""steps = [
      {{ at = "60s", pay = "900 USD", from = "west", to = "north" }}, {{ at = "70s", {verb} }}]"""
    run = ran(away("west", "50s", "1h") + steps)
    assert codes(run) == ["OK", "OK"]
    senders = run.transactions["sender"]
    last = max(n for n, it in enumerate(run.transactions["type"]) if it != "DAY_OPEN")
    assert (senders[last] != "west") == waits


def test_payment_with_a_reference_waits_for_an_absent_authority_to_unfreeze():
    steps = """steps = [
      { at = "10s", freeze = "north", by = "regulator" },
      { at = "60s", unfreeze = "north", by = "regulator" },
      { at = "70s", pay = "1 USD", from = "north", to = "south", reference = "r" }]"""
    assert codes(ran(away("regulator", "50s", "1h") + steps)) == ["OK"] * 3


# Refusals


def test_refused_sale_is_cancelled_and_counts_as_failed_for_its_reason():
    sale = '{ sell = "1 oz GOLD", from = "north", to = "west", for = "1001 USD" }'
    run = ran(f"steps = [{GOLD}, {sale}]")
    assert executed(run)[2:] == ["DVP_PROPOSE", "DVP_ACCEPT E_FUNDS", "DVP_CANCEL"]
    assert outcomes(run)[1].endswith('; if that is intended, add expect_code = "E_FUNDS"')
    (setback,) = run.summary.money.setbacks
    assert (setback.result, setback.code, setback.value) == ("failed", "E_FUNDS", 1001_00)


@pytest.mark.parametrize("order", ["FREEZE", "PARTY_BAR"])
def test_sale_whose_seller_is_stopped_halfway_reserves_nothing(order):
    reached = set()
    for delay_ms in range(30, 260, sized(50, 25)):
        net = started()
        south, north = net.party("south"), net.party("north")
        assert net.party("ministry").issue("5 oz GOLD", to="south").ok
        net.party("regulator").submit("NOOP", {})
        sale = south.send.sell("1 oz GOLD", to="north", for_="3000 USD")
        net.run_for(f"{delay_ms}ms")
        assert net.party("regulator").submit(order, {"party": "south", "order": "1"}).ok
        result = south.wait(sale)[0]
        assert north.balance().free("USD") == (0 if result.ok else 3000_00)
        reached.add((result.type, result.ok))
    assert ("DVP_SETTLE", False) in reached


def test_sale_whose_id_is_taken_leaves_that_other_trade_alone():
    net = started()
    north = net.party("north")
    assert net.party("ministry").issue("5 oz GOLD", to="north").ok
    other = {
        "id": "sell-1",
        "counterparty": "south",
        "deadline": "+600s",
        "delivery": {"source": "north/cash", "target": "south/cash", "amount": "4 oz GOLD"},
        "payment": {"source": "south/cash", "target": "north/cash", "amount": "1900 USD"},
    }
    assert north.submit("DVP_PROPOSE", other).ok
    assert north.sell("1 oz GOLD", to="south", for_="10 USD").code == "E_DUP"
    assert net.balance("south/cash", "GOLD") == 0
    assert net.party("south").submit("DVP_ACCEPT", {"id": "sell-1"}).ok


def paused_issue(*later: str) -> str:
    return f"""steps = [
      {{ at = "60s", issue = "1000 USD BOND", to = "ida" }},
      {{ at = "23h", tx = "PAUSE", {PAUSE} }}, {", ".join(later)}]"""


def test_clean_up_goes_on_after_a_pause_and_before_later_steps():
    unpause = f'{{ at = "25h", tx = "UNPAUSE", {PAUSE} }}'
    payment = '{ at = "90000001ms", pay = "1000 USD", from = "ida", to = "north" }'
    run = ran(EARLIER + paused_issue(unpause, payment))
    assert codes(run) == ["E_PAUSED", "OK"]
    assert "stays" not in outcomes(run)[0]
    assert executed(run)[-4:] == ["UNPAUSE", "OFFER_CLOSE", "OFFER_SETTLE", "TRANSFER"]
    assert [setback.code for setback in run.summary.money.setbacks] == ["E_PAUSED"]
    assert "refund" not in run.settlements["kind"]


def test_outcome_names_the_cash_that_a_pause_keeps_reserved():
    run = ran(EARLIER + paused_issue())
    assert "the buyer's cash stays reserved until the pause ends" in outcomes(run)[0]
    assert reserved(run) == 1000_00


def test_outcome_names_the_auction_that_the_cap_leaves_unsettled():
    result = started(EARLIER, cap="1000 USD").party("ministry").issue("2000 USD BOND", to="south")
    assert result.code == "E_CAP"
    assert result.detail.endswith("but the central bank could still complete it")


# References


def test_repetition_of_every_verb_gets_the_first_outcome_and_does_nothing():
    net = started()
    ministry, north, cb = net.party("ministry", timeout="2d"), net.party("north"), net.party("cb")
    calls = (
        lambda: ministry.issue("5 oz GOLD", to="north", reference="a"),
        lambda: ministry.issue("100 USD BOND", to="south", reference="b"),
        lambda: ministry.issue("100 USD BOND", to="ida", reference="c"),
        lambda: ministry.issue("9000 USD BOND", to="south", reference="d"),
        lambda: north.sell("1 oz GOLD", to="south", for_="10 USD", reference="a"),
        lambda: north.sell("1 oz GOLD", to="south", for_="9000 USD", reference="b"),
        lambda: north.redeem("1 oz GOLD", reference="c"),
        lambda: north.redeem("10 USD", reference="d"),
        lambda: net.party("south").redeem("10 USD", reference="d"),
        lambda: cb.freeze("west", reference="b"),
        lambda: cb.unfreeze("west", reference="d"),
    )
    first = [call() for call in calls]
    held = [net.party(party).balance().holdings for party in ("north", "south", "west", "ida")]
    again = [call() for call in calls]
    assert [result.code for result in first] == [
        *["OK"] * 3,
        "E_FUNDS",
        "OK",
        "E_FUNDS",
        *["OK"] * 5,
    ]
    assert [(it.code, it.height) for it in again] == [(it.code, it.height) for it in first]
    assert [result.repeated for result in first + again] == [False] * 11 + [True] * 11
    assert held == [net.party(it).balance().holdings for it in ("north", "south", "west", "ida")]
    found = north.receipt("a"), north.receipt("b"), ministry.receipt("b"), ministry.receipt("d")
    assert [lookup.receipt.code for lookup in found] == ["OK", "E_FUNDS", "OK", "E_FUNDS"]
    assert net.reproduces()


def test_repetition_never_overtakes_a_payment_that_waits_for_its_money():
    payment = 'pay = "3500 USD", from = "north", to = "south", reference = "r"'
    steps = f"""steps = [
      {{ at = "60s", pay = "900 USD", from = "west", to = "north" }},
      {{ at = "70s", {payment} }}, {{ at = "90s", wait = false, {payment} }}]"""
    assert codes(ran(away("west", "50s", "1h") + steps)) == ["OK"] * 3


def test_repeated_refusal_gives_the_first_reason_in_major_units():
    payment = '{ pay = "3500 USD", from = "north", to = "south", reference = "r" }'
    run = ran(f"steps = [{payment}, {payment}]")
    first, second = outcomes(run)
    assert (second, "3,000.00 USD free" in first) == (first, True)
    repetition = [detail for detail in run.transactions["detail"] if "repeats" in detail]
    assert readable(repetition[0], scenario_units(run.scenario)).endswith("3,000.00 USD free")


def test_retry_of_a_verb_that_is_under_way_waits_for_it():
    net = started(f"steps = [{GOLD}]")
    north = net.party("north", timeout="5s")
    net.party("south").submit("NOOP", {})
    net.isolate("south", for_="12s")
    results = [north.sell("1 oz GOLD", to="south", for_="10 USD", reference="r") for _ in range(4)]
    assert (results[0].code, results[-1].code) == (None, "OK")
    assert net.balance("south/cash", "GOLD") == 1000


@pytest.mark.parametrize(
    "other",
    [
        'sell = "2 oz GOLD", from = "north", to = "south", for = "10 USD"',
        'pay = "1 oz GOLD", from = "north", to = "south"',
        'redeem = "1 USD", from = "north"',
    ],
)
def test_reference_of_other_business_is_refused_before_anything_is_sent(other):
    sale = 'sell = "1 oz GOLD", from = "north", to = "south", for = "10 USD", reference = "r"'
    respelt = sale.replace("1 oz", "1.000 oz").replace('"south"', '"south/cash"')
    run = ran(f'steps = [{GOLD}, {{ {sale} }}, {{ {other}, reference = "r" }}, {{ {respelt} }}]')
    assert codes(run) == ["OK", "OK", "E_DUP", "OK"]
    assert 'the reference belongs to "sell 1 oz GOLD' in outcomes(run)[2]
    assert executed(run)[2:] == ["DVP_PROPOSE", "DVP_ACCEPT", "DVP_SETTLE"]


def test_receipt_of_a_scenarios_own_failed_sale_is_its_outcome():
    sale = 'sell = "1 oz GOLD", from = "north", to = "west", for = "1001 USD", reference = "r"'
    net = started(f'steps = [{GOLD}, {{ {sale}, expect_code = "E_FUNDS" }}]')
    assert net.party("north").receipt("r").receipt.code == "E_FUNDS"


# Prices


def test_price_values_a_commodity_for_the_cap_and_pays_nothing():
    issues = ('{ issue = "2 oz GOLD", to = "north", price = 400 }',) * 2
    run = ran(f"steps = [{', '.join(issues)}]", cap="1599 USD")
    assert codes(run) == ["OK", "E_CAP"]
    assert executed(run).count("PRICE_FIX") == 1
    first = next(line for line in run.summary.expectations if line.subject == "verb")
    assert first.covered.startswith("nothing was paid")


def test_issues_side_by_side_share_the_price_of_the_day():
    ministry = started(EARLIER, cap="1600 USD").party("ministry")
    sent = [ministry.send.issue("2 oz GOLD", to=bank, price=400) for bank in ("north", "south")]
    assert [result.code for result in ministry.wait(*sent)] == ["OK", "OK"]
    assert "`sell` takes money" in sent[1].result.detail
    with pytest.raises(ValueError, match="a day has one price"):
        ministry.issue("1 oz GOLD", to="north", price=401)


@pytest.mark.parametrize(
    "workload",
    [
        '{ kind = "commodity", series = "GOLD", price = 100 }',
        """{ kind = "script", steps = [{ at = "9s", from = "cb", tx = "PRICE_FIX", body = {\
          date = 2027-03-01, metal = "gold", price = 100 } }] }""",
    ],
)
def test_price_of_a_verb_gives_way_to_the_fixing_of_a_workload(workload):
    issue = '{ at = "60s", issue = "2 oz GOLD", to = "north", price = 400 }'
    text = f"{EARLIER}workload = [{workload}]\nsteps = [{issue}]"
    with pytest.warns(Warning, match="ignores its `price`"):
        started(text)
    run = ran(text, cap="200 USD")
    assert (codes(run), "PRICE_FIX E_DUP" in executed(run)) == (["OK"], False)


def test_party_issues_debt_far_above_100_only_with_a_percent_sign():
    ministry = started("").party("ministry")
    with pytest.raises(WrongUse, match=r'"995%" for that, or 99\.5'):
        ministry.issue("100 USD BOND", to="north", price=995)
    ministry.send.issue("100 USD BOND", to="north", price="995%")


def test_party_issues_debt_below_2_per_100_only_with_a_percent_sign():
    net = started("")
    ministry, north = net.party("ministry"), net.party("north")
    before = north.balance().free("USD")
    with pytest.raises(WrongUse, match=r'write "0.995%" for that, or 99.5'):
        ministry.issue("1000 USD BOND", to="north", price=0.995)
    assert ministry.issue("1000 USD BOND", to="north", price="0.995%").ok
    assert before - north.balance().free("USD") == 995


# Other commands


def test_excerpt_of_an_attack_keeps_verbs_whole():
    steps = f"""steps = [
      {GOLD}, {{ sell = "1 oz GOLD", from = "north", to = "west", for = "1001 USD" }},
      {{ at = "10s", issue = "100 USD BOND", to = "south" }},
      {{ at = "20s", issue = "100 USD BOND", to = "ida" }},
      {{ at = "60s", freeze = "north", by = "regulator" }}]"""
    attacked = AttackedMarket(chainsim.load(market(steps)), ["v1"])
    excerpt = attacked.own_freeze.excerpt
    assert [verb.kind for verb in excerpt.verbs] == ["issue", "sell", "issue", "issue"]
    assert [step.tx for step in excerpt.context] == ["DAY_OPEN"]
    ledger = attacked.undisturbed(excerpt).ledger
    assert ledger.get(DVP, "sell-1").status == "CANCELLED"
    assert ledger.balance("south/cash", "BOND") == 100_00
    assert attacked.rival_bids == []


def test_shrinking_drops_verbs_only_as_a_whole():
    sale = '{ at = "9s", sell = "1 oz GOLD", from = "north", to = "west", for = "9 USD" }'
    scenario = chainsim.load(market(f"steps = [{GOLD}, {sale}]"))
    candidates = [spelt_out(scenario), *drop_workload(scenario)]
    steps = [Counter(it.verb for it in plan_of(each) if it.verb) for each in candidates]
    assert all(count == verb.length for counts in steps for verb, count in counts.items())
    assert {len(counts) for counts in steps} == {0, 1, 2}


# Direct offers


def savers(count: int) -> dict:
    document = market('schema = 6\nduration = "60s"')
    saver = {"role": "investor", "custodian": "bourse", "balance": ["2000 USD"]}
    document["genesis"]["parties"] += [{"id": f"saver-{n}"} | saver for n in range(count)]
    document["genesis"]["series"][0] |= {"coupon": "5%", "issue_date": datetime.date(2026, 9, 1)}
    document["genesis"]["series"][0] |= {"maturity_date": datetime.date(2030, 6, 1)}
    document["steps"] = [{"issue": "1000 USD BOND", "to": f"saver-{n}"} for n in range(count)]
    return document


def test_issues_to_many_investors_settle_within_a_minute_at_equal_prices():
    count = sized(20, 100)
    run = chainsim.run(chainsim.load(savers(count)))
    assert codes(run) == ["OK"] * count
    rows = zip(*map(run.balances.get, ("account", "asset", "amount_minor")), strict=True)
    (cash,) = {amount for account, asset, amount in rows if "saver" in account and asset == "USD"}
    assert 0 < cash < 1000_00  # They have paid accrued interest.


@pytest.mark.parametrize("buyer", ["south", "ida", "bourse"])
def test_direct_issue_costs_the_same_if_its_buyer_is_away_over_midnight(buyer):
    issue = f'steps = [{{ at = "86390s", issue = "100 USD BOND", to = "{buyer}" }}]'
    documents = [market(f"schema = 6\n{fault}{issue}") for fault in ("", away(buyer, "23h", "9h"))]
    for document in documents:
        document["genesis"]["series"][0]["coupon"] = "5%"
        document["genesis"]["parties"][-2]["balance"] = ["100 USD"]
    calm, disturbed = (chainsim.run(chainsim.load(document)) for document in documents)
    assert codes(calm) == codes(disturbed) == ["OK"]
    assert calm.balances["amount_minor"] == disturbed.balances["amount_minor"]


def test_direct_issue_over_the_cap_is_refunded():
    run = ran('schema = 6\nsteps = [{ issue = "2000 USD BOND", to = "south" }]', cap="1000 USD")
    assert (codes(run), reserved(run), "stay" in outcomes(run)[0]) == (["E_CAP"], 0, False)

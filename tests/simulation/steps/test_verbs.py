"""Verbs do their business, or say at their own line why they have not."""

import io
import re

import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim.report.terminal.summary import print_summary
from chainsim.report.wording.settlements.grounds import ledger_reason
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.runs.live_business.live_verbs import LiveVerbs
from chainsim.trace.recorder import Recorder
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.verbs.spec import Verb
from scenarios.workload.verbs import Verbs

MARKET = """
schema = 6
name = "short"
validators = 4
duration = "80s"
consensus.signatures = "fast"
calendar = { start = 2027-03-01, day = "20s" }
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = ["1000.00 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "alice", role = "bank", balance = ["100000.00 USD"] },
  { id = "bob", role = "bank", balance = ["500.00 USD"] },
  { id = "carol", role = "investor", custodian = "bob" }]
series = [
  { id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2027-03-04 },
  { id = "GOLD", instrument = "commodity", metal = "gold" }]
"""
STORY = """
workload = [{ kind = "days" }]
faults = [{ kind = "partition", groups = [["v0", "v1"], ["v2", "v3"]], at = "29s", for = "5s" }]
steps = [
  { at = "2s", issue = "1000.00 USD BOND", to = "alice" },
  { at = "3s", issue = "5 oz GOLD", to = "alice" },
  { at = "30s", sell = "100.00 USD BOND", from = "alice", to = "bob", for = "99.00 USD" },
  { at = "31s", pay = "3 oz GOLD", from = "alice", to = "bob" },
  { at = "32s", redeem = "1 oz GOLD", from = "bob" }]
expect.balance = [
  { account = "alice/cash", amount = "900.00 USD BOND" },
  { account = "bob/cash", amount = "401.00 USD" },
  { account = "bob/cash", amount = "2 oz GOLD" }]
"""


def with_steps(*steps: str) -> str:
    """The market with a step on each line, from line 1."""
    return "steps = [" + ",\n".join(f"{{ {step} }}" for step in steps) + "]" + MARKET


def earlier(text: str) -> str:
    # Old version: this schema guesses the length of a day, and under its rules an issue of debt
    # goes through an auction or an offer that settles later.
    return text.replace("schema = 6", "schema = 4")


def expectations(text: str, *settings: str) -> list:
    scenario = load_text(text, "short.toml", settings)
    return list(summarise(scenario, build(scenario, Recorder()).run(), 0).expectations)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("", ""),
        ("schema = 6", 'schema = 6\nconsensus.protocol = "qbft"'),
        ("schema = 6", 'schema = 6\nconsensus.protocol = "raft"'),
        ('"bond", coupon = "5%"', '"bill"'),
        ('"alice", role = "bank"', '"alice", role = "exchange"'),
        ('"alice", role = "bank"', '"alice", role = "investor", custodian = "bob"'),
        ('day = "20s"', 'day = "24h"'),
        ('s", issue', 's", wait = false, issue'),
    ],
)
def test_verbs_leave_the_balances_that_they_state(old, new):
    lines = expectations((STORY + MARKET).replace(old, new), 'duration="45s"')
    assert [line for line in lines if not line.ok] == []
    assert [line.got for line in lines if line.subject == "verb"] == ["OK"] * 5


@pytest.mark.slow
def test_verbs_without_times_days_or_calendar_run_in_their_order():
    text = with_steps(
        'issue = "$50", to = "carol"',
        'issue = "20 USD BOND", to = "carol"',
        'pay = "20 USD BOND", from = "carol/cash", to = "bob"',
        *['issue = "100 USD BOND", to = "alice", price = 99.5'] * 2,
        *['issue = "1 oz GOLD", to = "bob"'] * 2,
        'freeze = "bob"',
        'pay = "1 USD", from = "bob", to = "alice", expect_code = "E_FROZEN"',
        'unfreeze = "bob"',
        *['pay = "400 USD", from = "bob", to = "alice", reference = "once"'] * 2,
        'redeem = "100 USD", from = "bob"',
        *['pay = "1 USD", from = "bob", to = "alice", reference = "x", expect_code = "E_FREE_BAL"']
        * 2,
    )
    lines = expectations(text.replace("calendar =", "#"))
    assert [line for line in lines if not line.ok] == []
    assert sum(line.subject == "verb" for line in lines) == 15


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("wait", ["true", "false"])
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ('issue = "1000 USD BOND", to = "bob"', "E_FUNDS"),
        ('issue = "1000 USD BOND", to = "carol"', "E_FUNDS"),
        ('issue = "1000 USD BOND", to = "alice", by = "bob"', "E_ROLE"),
        ('pay = "501 USD", from = "bob", to = "alice"', "E_FREE_BAL"),
        ('sell = "1 oz GOLD", from = "alice", to = "bob", for = "501 USD"', "E_FUNDS"),
    ],
)
def test_verb_whose_business_fails_is_one_failure_with_line_and_reason(step, code, wait):
    text = with_steps('issue = "1 oz GOLD", to = "alice"', f'at = "5s", wait = {wait}, {step}')
    (failure,) = [line for line in expectations(text, 'duration="25s"') if not line.ok]
    assert failure.name.endswith("(short.toml, line 2)")
    assert failure.got.startswith(f"{code} (")


@pytest.mark.parametrize(
    ("step", "path", "remedy"),
    [
        ('issue = "100 BOND", to = "bob"', ".issue", '"100.00 USD BOND"'),
        ('issue = "1,000 oz GOLD", to = "bob"', ".issue", "thousands or decimals"),
        ('issue = "100 EUR BOND", to = "bob"', ".issue", "in USD"),
        ('issue = "1 USD", to = "bobb"', ".to", '"bob"'),
        ('issue = "1 USD", to = "vault"', ".to", "balance = []"),
        ('issue = "1 USD BOND", to = "bob", rate = 4', ".price", "terms.bids"),
        ('sell = "1 oz GOLD", from = "bob", to = "alice"', ".for", "the buyer pays"),
        ('redeem = "1 USD BOND", from = "bob"', ".redeem", "coupons"),
        ('freeze = "bob", to = "alice"', ".to", "takes no"),
        ('freeze = "bob", for = "5s"', ".for", "later `unfreeze`"),
        ('freeze = "bob", unfreeze = "bob"', "", "exactly one"),
    ],
)
def test_wrong_verb_is_refused_at_its_line_with_a_remedy(step, path, remedy):
    with pytest.raises(ScenarioErrors) as caught:
        load_text(with_steps('freeze = "bob"', step))
    (error,) = caught.value.errors
    assert (error.path, error.line) == (f"steps[1]{path}", 2)
    assert remedy in error.message


def test_offer_that_would_settle_after_the_end_is_refused():
    with pytest.raises(ScenarioErrors, match="raise duration"):
        load_text(earlier(with_steps('at = "70s", issue = "1 USD BOND", to = "carol"')))


@pytest.mark.slow
def test_verb_stays_behind_an_issue_that_waits_for_the_first_day():
    issue = 'at = "0s", issue = "10 USD BOND", to = "bob"'
    text = with_steps(issue, 'at = "1s", pay = "5 USD BOND", from = "bob", to = "alice"')
    assert all(line.ok for line in expectations(text, 'duration="6s"'))


@pytest.mark.parametrize("setting", ['genesis.calendar="zz"', 'genesis.series[1].id="a b"'])
def test_defaults_of_a_series_leave_a_wrong_genesis_to_validation(setting):
    with pytest.raises(ScenarioErrors):
        load_text(MARKET.replace("calendar =", "#"), overrides=[setting])


@pytest.mark.slow
def test_trade_that_a_redemption_cancels_is_not_blamed_on_an_authority():
    away = '{ kind = "isolate", node = "bob", at = "20s", for = "59s" }, { kind = "partition"'
    text = (STORY + MARKET).replace('{ kind = "partition"', away)
    scenario = load_text(text.replace('"days" }', '"days" }, { kind = "coupons" }'))
    money = summarise(scenario, build(scenario, Recorder()).run(), 0).money
    reasons = [ledger_reason(money, setback) for setback in money.setbacks]
    assert "the series was redeemed before the trade could settle" in reasons


@pytest.mark.slow
def test_series_that_is_bid_in_yields_needs_a_rate():
    text = earlier(with_steps('issue = "100 USD BOND", to = "bob"'))
    text = text.replace('coupon = "5%"', 'coupon = "5%", terms.bids = "yield"')
    with pytest.raises(ScenarioErrors, match="give `rate`"):
        load_text(text)
    assert all(line.ok for line in expectations(text, "steps[0].rate=4", 'duration="9s"'))


def test_commodity_without_a_metal_is_named_by_its_id_and_needs_no_maturity():
    assert load_text(MARKET.replace(', metal = "gold"', "")).genesis.series[1].metal == "gold"


def test_a_refusal_for_a_role_names_only_those_who_can_help():
    pause = 'at = "5s", from = "ministry", tx = "PAUSE", body = {}'
    upgrade = 'at = "6s", from = "bob", tx = "RULES_UPGRADE", body = { version = 2 }'
    *_, paused, upgraded = expectations(with_steps(pause, upgrade))
    assert paused.got.startswith("E_ROLE (a second authority (cb")
    assert "ministry" not in paused.got
    assert upgraded.got.startswith("E_ROLE (bob may not send RULES_UPGRADE, but a validator may)")


@pytest.mark.slow
def test_missing_cosigner_of_a_transaction_among_verbs_is_named_by_its_id():
    body = '{ series = "GOLD", account = "bob/cash", amount = "1 oz GOLD" }'
    mint = f'at = "5s", from = "ministry", tx = "COMMODITY_MINT", body = {body}'
    lines = expectations(with_steps('freeze = "alice"', mint))
    assert lines[-1].got.startswith("E_ROLE (cb must co-sign; name it in `cosigners`)")


def test_saved_scenario_keeps_its_verbs_and_their_lines():
    scenario = load_text(STORY + MARKET)
    assert load_text(resolved_toml(scenario), stored=True) == scenario
    assert load_text(brief_toml(scenario)).workload == scenario.workload


@pytest.mark.slow
def test_verbs_added_to_a_running_simulation_overlap_and_repeat_from_a_file():
    base = load_text(STORY + MARKET)
    common = {"at": 10_000_001, "wait": False, "to": "bob"}
    verbs = (
        Verb(issue="1000 USD BOND", **common),
        Verb(sell="1 oz GOLD", from_="alice", for_="5 USD", **common),
        Verb(pay="1 USD", from_="alice", **common),
    )
    running, codes = build(base, Recorder()), []
    running.run_before(10_000_000)
    live = LiveVerbs(running)
    added = [live.add(verb, lambda outcome: codes.append(outcome.code)) for verb in verbs]
    saved = build(replace(base, workload=(*base.workload, Verbs(steps=verbs))), Recorder())
    followed = LiveVerbs(saved).follow(len(base.workload))
    assert running.run().digest == saved.run().digest
    assert codes == ["OK", "OK", "E_FUNDS"]  # the shortest verb ends first
    assert [verb.outcome for verb in added] == [verb.outcome for verb in followed]


@pytest.mark.slow
def test_an_auction_uses_the_only_account_of_a_brief_party():
    text = """
    [expect]
    balance = [{ account = "bob/cash", amount = "100.00 USD BOND" }]
    [[workload]]
    kind = "days"
    [[workload]]
    kind = "auction"
    id = "first"
    series = "BOND"
    target = "100.00 USD"
    bids = [{ dealer = "bob", amount = "100.00 USD", price = 99 }]
    opens = "2s"
    first_bid = "3s"
    closes = "8s"
    allots = "9s"
    settles = "25s"
    """
    lines = expectations(MARKET + text)
    assert [line.ok for line in lines if "bob/cash" in line.name] == [True]


def told(text: str) -> str:
    scenario = load_text(text, overrides=['duration="45s"'])
    summary = summarise(scenario, build(scenario, Recorder()).run(), 0)
    console = Console(file=io.StringIO(), width=200)
    print_summary(console, summary)
    return " ".join(console.file.getvalue().split())


@pytest.mark.slow
def test_summary_names_all_who_lacked_cash():
    issues = (f'issue = "900 USD BOND", to = "{buyer}"' for buyer in ("bob", "carol"))
    assert "bob and carol had too little USD" in told(with_steps(*issues))


@pytest.mark.slow
def test_summary_gives_only_the_first_reason_of_a_failed_sale():
    text = told(
        with_steps(
            'issue = "1 oz GOLD", to = "alice"',
            'sell = "1 oz GOLD", from = "alice", to = "bob", for = "501 USD"',
        )
    )
    assert "wanted OK, got E_FUNDS" in text
    assert "(E_STATE)" not in text
    assert "trade settlement" not in text
    assert text.count("refused sale") == 1


@pytest.mark.slow
def test_summary_calls_no_offer_an_auction_and_says_what_pays_coupons():
    issues = (f'issue = "10 USD BOND", to = "{buyer}"' for buyer in ("bob", "carol"))
    text = told(with_steps('issue = "$50", to = "carol"', *issues).replace('"20s"', '"8s"'))
    assert "settled 3 of 5" in text
    assert "auction" not in text.partition("Validators")[0]
    assert '"coupons" workload' in text


@pytest.mark.parametrize(
    ("buyer", "settings", "day_s"),
    [
        ("bob", [], 86_400),
        ("carol", [], 20),
        ("carol", ['duration="48h"'], 86_400),
        ("bob", ['calendar.day="30s"'], 30),
        ("bob", ['workload=[{ kind = "coupons" }]'], 20),
        ("bob", ['workload=[{ kind = "coupons" }]', 'duration="4d"'], 86_400),
        ("bob", ['workload=[{ kind = "coupons" }]', "duration=2027-03-04T17:00:00"], 86_400),
    ],
)
def test_implied_days_are_real_unless_the_run_needs_short_ones(buyer, settings, day_s):
    text = with_steps(f'issue = "1 USD BOND", to = "{buyer}"').replace(', day = "20s"', "")
    assert load_text(earlier(text), overrides=settings).calendar.day == day_s * 10**6


@pytest.mark.slow
def test_bill_at_face_value_and_a_wait_for_its_offer_run_with_warnings():
    text = with_steps(
        'issue = "$50", to = "carol"',
        'issue = "20 USD BOND", to = "carol"',
        'at = "10s", pay = "20 USD BOND", from = "carol", to = "bob"',
    ).replace('"bond", coupon = "5%"', '"bill"')
    text = earlier(text)
    assert all(line.ok for line in expectations(text, 'duration="25s"'))
    warnings = []
    load_text(text, report=warnings.append)
    assert re.search("at face value; give a `price`.*waits until 22s", str(warnings))

"""A summary doesn't suggest the wrong party, amount, order or cause."""

import re

import pytest

import chainsim
from chainsim.report.wording.outcome.verdict import full_verdict
from chainsim.report.wording.story.result_line import result_line
from chainsim.report.wording.summary.overview import overview_of
from tests.points import WITH_BASELINE
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import brief_words, told

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "claims"
validators = 4
duration = "40s"
calendar.start = 2027-03-01
consensus.signatures = "fast"
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "ann", role = "bank", balance = ["5000 USD"] },
  { id = "bob", role = "bank", balance = ["5000 USD"] },
  { id = "east", role = "exchange", balance = ["100 USD"] },
  { id = "west", role = "exchange", balance = ["100 USD"] },
]
series = [{ id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2030-03-01 }]
"""
DAYS = ["duration=60h", "calendar.hours=09:00-17:00"]
ISSUE = '{ issue = "1000 USD BOND", to = "ann" }'


def pay(dollars, payer, payee, at="6s"):
    return f'{{ at="{at}", pay="{dollars} USD", from="{payer}", to="{payee}", wait=false }}'


def run(*steps, fault="", settings=()):
    return chainsim.run(f"steps = [{', '.join(steps)}]\nfaults = [{fault}]{MARKET}", settings)


def text_of(result):
    return told(result.summary, result.scenario)


def opening_of(result):
    return overview_of(result.summary, result.scenario).opening


def causes(result):
    overview = overview_of(result.summary, result.scenario)
    rows = overview.figures + overview.details
    return [row.text for row in rows if row.label == "cause"]


def test_a_failed_sale_is_not_told_as_the_loss_of_its_absent_seller():
    issue = '{ at = "10h", issue = "1000 USD BOND", to = "ann" }'
    fault = '{ kind = "crash", node = "ministry", at = "9h", for = "26h" }'
    story = text_of(run(issue, fault=fault, settings=[*DAYS, WITH_BASELINE]))
    assert "failed to settle (an issue of BOND), because the finance ministry was absent" in story
    assert not re.search("(on|for) the finance ministry", story)


def test_the_summary_tells_all_that_orders_blocked_in_an_asset():
    orders = '{ freeze = "bob" }, { suspend = "east" }'
    result = run(orders, pay(70, "bob", "ann"), pay(55, "east", "ann"))
    assert opening_of(result).startswith("125.00 USD was blocked")
    assert re.findall(r"(\S+) USD was blocked", " ".join(causes(result))) == ["70.00", "55.00"]


def test_the_summary_tells_all_failures_in_an_asset():
    steps = pay(9000, "bob", "east", "10h"), pay(5, "ann", "bob", "12h")
    fault = '{ kind = "crash", node = "ann", at = "11h" }'
    result = run(*steps, fault=fault, settings=[*DAYS, WITH_BASELINE])
    assert "only 5.00 USD of it because of the faults (because ann was absent)." in opening_of(
        result
    )
    [anyway] = causes(result)
    assert anyway.startswith("with or without the faults, 9,000.00 USD failed")


@pytest.mark.parametrize(("start", "is_at_deadline"), [("15h", True), ("10h", False)])
def test_the_summary_tells_an_outage_in_which_a_deadline_passed(start, is_at_deadline):
    faults = f'{{ kind = "crash", nodes = ["v0", "v1"], at = "{start}", for = "3h" }}'
    if not is_at_deadline:
        faults += ', { kind = "crash", node = "ann", at = "15h", for = "3h" }'
    opening = opening_of(run(pay(5, "ann", "bob", "16h"), fault=faults, settings=DAYS))
    ending = "), because the network was out." if is_at_deadline else ", due from ann)."
    assert opening.startswith(f"5.00 USD missed the close and settled 1 h late (a payment{ending}")


def test_a_lateness_of_under_a_minute_is_not_rounded_up():
    fault = '{ kind = "crash", node = "ann", at = "15h", for = "2h" }'
    opening = opening_of(run(pay(5, "ann", "bob", "16h"), fault=fault, settings=DAYS))
    assert re.search(r"settled [\d.]+ m?s late", opening)


@pytest.mark.parametrize("blocked", [70, 9500])
def test_the_total_opens_the_summary_and_a_failure_is_explained_before_what_was_blocked(blocked):
    result = run('{ freeze = "bob" }', pay(blocked, "bob", "ann"), pay(9000, "ann", "east"))
    assert opening_of(result).startswith(
        f"{9000 + blocked:,}.00 USD failed to settle or was blocked"
    )
    failure, order = causes(result)
    assert failure.startswith("9,000.00 USD failed")
    assert order.startswith(f"{blocked:,}.00 USD was blocked")
    assert "blocked" not in result_line(result.summary)


@pytest.mark.parametrize(
    ("payer", "at", "is_ahead"), [("bob", "12h", True), ("bob", "9h", False), ("ann", "12h", False)]
)
def test_a_payment_ahead_of_a_delayed_freeze_is_told_without_a_comparison(payer, at, is_ahead):
    steps = pay(5, payer, "east", at), '{ at = "10h", freeze = "bob" }'
    fault = '{ kind = "crash", node = "cb", at = "590m", for = "3h" }'
    result = run(*steps, fault=fault, settings=DAYS)
    assert ("might have escaped" in brief_words(result.summary)) == is_ahead
    assert (
        bool(re.search("still paid when the freeze .* was 2 h overdue", text_of(result)))
        == is_ahead
    )
    assert ("undisturbed measures what escaped" in text_of(result)) == is_ahead
    overtaken = "transaction overtook an authority's order"
    assert opening_of(result).startswith(f"A {overtaken}: bob still paid when") == is_ahead
    assert result_line(result.summary).startswith(f"no violation found, but a {overtaken}") == (
        is_ahead
    )
    assert result.summary.exit_code == 0


def test_licences_and_seats_are_told_in_order_of_time():
    result = run('{ suspend = "west" }, { admit = "east" }, { suspend = "east" }')
    assert re.findall(r"licence of \w*|east joined", " ".join(events(result.summary))) == [
        "licence of west",
        "east joined",
        "licence of east",
    ]


def test_the_regulator_has_one_name():
    result = run('{ suspend = "east" }', pay(55, "east", "ann"))
    assert "a licence decision that the regulator ordered" in text_of(result)
    assert "the regulator suspended" in events(result.summary, result.scenario)[0]


@pytest.fixture(scope="module")
def forked():
    groups = [["v0", "v2", "ann"], ["v1", "v3", "bob"]]
    fault = f'{{ kind = "partition", groups = {groups}, at = "5s", for = "20s" }}'
    steps = pay(10, "ann", "bob"), pay(30, "bob", "ann")
    return run(*steps, fault=fault, settings=["consensus.quorum=2"])


def test_a_step_that_one_branch_lacks_is_told_with_that_branch(forked):
    assert 'On branch A, the step "pay 30 USD from bob to ann" did not finish' in text_of(forked)
    assert "| fork Up to block 1, 2 transactions did not reach every branch." in text_of(forked)
    assert forked.summary.expectations[-1].got.startswith("no result on branch A (")


def test_validators_that_a_fork_halts_are_not_told_as_back(forked):
    assert "At least one validator stopped taking part in decisions." in text_of(forked)


@pytest.mark.parametrize(
    ("others", "words"),
    [
        ([], "everything holds"),
        ([pay(9000, "bob", "ann")], "9,000.00 USD failed to settle (1 transfer)"),
    ],
    ids=["alone", "beside-a-failure"],
)
def test_a_trade_whose_deadline_has_not_come_is_not_told_as_failed(others, words):
    delivery = '{ source = "ann/cash", target = "bob/cash", amount = "300 USD BOND" }'
    payment = '{ source = "bob/cash", target = "ann/cash", amount = "301 USD" }'
    body = f'id="t", counterparty="bob", delivery={delivery}, payment={payment}, deadline="20h"'
    propose = f'{{ at = "20s", from = "ann", tx = "DVP_PROPOSE", body = {{ {body} }} }}'
    accept = '{ at = "25s", from = "bob", tx = "DVP_ACCEPT", body = { id = "t" } }'
    summary = run(ISSUE, *others, propose, accept).summary
    assert words in full_verdict(summary)
    assert (summary.money.count("open"), summary.money.count("failed")) == (1, len(others))


@pytest.mark.parametrize(("down", "is_tolerable"), [(["v3"], True), (["v2", "v3"], False)])
def test_a_stall_names_a_quorum_that_the_scenario_sets(down, is_tolerable):
    fault = f'{{ kind = "crash", nodes = {down}, at = "5s" }}'
    result = run(pay(10, "ann", "bob"), fault=fault, settings=["consensus.quorum=n"])
    assert f"left {4 - len(down)} of the 4 validators that a quorum needs" in text_of(result)
    (liveness,) = (check for check in result.summary.checks if check.name == "liveness")
    blame = "although 3 would be safe; see consensus.quorum."
    assert (blame in liveness.findings[0].text) == is_tolerable


def test_a_lost_quorum_names_the_setting_that_raised_it():
    fault = '{ kind = "crash", node = "v3", at = "5s", for = "9s" }'
    result = run(pay(10, "ann", "bob"), fault=fault, settings=["consensus.quorum=n"])
    row = 'no quorum 3 of 4 could vote, 4 needed by consensus.quorum = "n" (v3 down) |'
    assert row in text_of(result)

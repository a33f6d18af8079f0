"""A story doesn't suggest the wrong party, amount, order or cause."""

import re

import pytest
from chainsim.report.story.wording import paragraphs_of, sentences_of

import chainsim
from chainsim.report.story.facts import story_of
from chainsim.report.story.result_line import result_line
from chainsim.report.wording.verdict import full_verdict
from chainsim.runs.baseline import BESIDE
from chainsim.support.text.prose import sentences
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import brief_words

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


def paragraphs(result):
    return sentences_of(story_of(result.summary, result.scenario))


def conclusion(result):
    return " ".join(map(sentences, paragraphs_of(story_of(result.summary, result.scenario))[:2]))


def told(result):
    return " ".join(paragraphs(result))


def test_a_failed_sale_is_not_told_as_the_loss_of_its_absent_seller():
    issue = '{ at = "10h", issue = "1000 USD BOND", to = "ann" }'
    fault = '{ kind = "crash", node = "ministry", at = "9h", for = "26h" }'
    story = told(run(issue, fault=fault, settings=[*DAYS, BESIDE]))
    assert "failed to settle (an issue of BOND), because the finance ministry was down" in story
    assert not re.search("(on|for) the finance ministry", story)


def test_the_conclusion_tells_all_that_orders_blocked_in_an_asset():
    orders = '{ freeze = "bob" }, { suspend = "east" }'
    opening = conclusion(run(orders, pay(70, "bob", "ann"), pay(55, "east", "ann")))
    assert re.findall(r"(\S+) USD was blocked", opening) == ["70.00", "55.00"]


def test_the_conclusion_tells_all_failures_in_an_asset():
    steps = pay(9000, "bob", "east", "10h"), pay(5, "ann", "bob", "12h")
    fault = '{ kind = "crash", node = "ann", at = "11h" }'
    opening = conclusion(run(*steps, fault=fault, settings=[*DAYS, BESIDE]))
    assert re.match(r"5\.00 USD [^.]*, because ann was down", opening)
    assert "With or without the faults, 9,000.00 USD failed" in opening


@pytest.mark.parametrize(("start", "is_at_deadline"), [("15h", True), ("10h", False)])
def test_the_conclusion_tells_an_outage_in_which_a_deadline_passed(start, is_at_deadline):
    faults = f'{{ kind = "crash", nodes = ["v0", "v1"], at = "{start}", for = "3h" }}'
    if not is_at_deadline:
        faults += ', { kind = "crash", node = "ann", at = "15h", for = "3h" }'
    opening = conclusion(run(pay(5, "ann", "bob", "16h"), fault=faults, settings=DAYS))
    cause = ", because the network was out" if is_at_deadline else ""
    assert opening.startswith(f"5.00 USD missed the close and settled 1 h late (a payment){cause}.")


def test_a_lateness_of_under_a_minute_is_not_rounded_up():
    fault = '{ kind = "crash", node = "ann", at = "15h", for = "2h" }'
    opening = conclusion(run(pay(5, "ann", "bob", "16h"), fault=fault, settings=DAYS))
    assert re.search(r"settled [\d.]+ m?s late", opening)


@pytest.mark.parametrize(
    ("blocked", "first"), [(70, "9,000.00 USD failed"), (9500, "9,500.00 USD")]
)
def test_the_larger_loss_opens_the_story_together_with_the_total(blocked, first):
    result = run('{ freeze = "bob" }', pay(blocked, "bob", "ann"), pay(9000, "ann", "east"))
    opening = paragraphs(result)[0]
    assert opening.startswith(first)
    assert opening.endswith(f"; in all, {9000 + blocked:,}.00 USD stayed unsettled.")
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
        bool(re.search("still paid when the freeze .* was 2 h overdue", told(result))) == is_ahead
    )
    assert ("undisturbed measures what escaped" in told(result)) == is_ahead


def test_licences_and_seats_are_told_in_order_of_time():
    result = run('{ suspend = "west" }, { admit = "east" }, { suspend = "east" }')
    assert re.findall(r"licence of \w*|east joined", " ".join(events(result.summary))) == [
        "licence of west",
        "east joined",
        "licence of east",
    ]


def test_the_regulator_has_one_name():
    result = run('{ suspend = "east" }', pay(55, "east", "ann"))
    assert "a licence decision that the regulator ordered" in told(result)
    assert "the regulator suspended" in events(result.summary, result.scenario)[0]


@pytest.fixture(scope="module")
def forked():
    groups = [["v0", "v2", "ann"], ["v1", "v3", "bob"]]
    fault = f'{{ kind = "partition", groups = {groups}, at = "5s", for = "20s" }}'
    steps = pay(10, "ann", "bob"), pay(30, "bob", "ann")
    return run(*steps, fault=fault, settings=["consensus.quorum=2"])


def test_a_step_that_one_branch_lacks_is_told_with_that_branch(forked):
    assert 'On branch A, the step "pay 30 USD from bob to ann" did not finish' in told(forked)
    assert forked.summary.expectations[-1].got.startswith("no result on branch A (")


def test_validators_that_a_fork_halts_are_not_told_as_back(forked):
    assert "At least one validator stopped taking part in decisions." in told(forked)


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
    assert 'The votes needed were set by consensus.quorum = "n".' in told(result)
    (liveness,) = (check for check in result.summary.checks if check.name == "liveness")
    blame = "although 3 would be safe; see consensus.quorum."
    assert (blame in liveness.findings[0].text) == is_tolerable

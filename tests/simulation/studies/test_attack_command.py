"""``chainsim attack`` backs its answers with runs, and never reassures falsely."""

import pytest

import chainsim
from chainsim.results.figures.validators.coalitions import Prospect
from chainsim.studies.attack.demonstration import Conditions, demonstrate
from chainsim.studies.attack.findings import attack_findings
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import AttackPlan, Planner
from chainsim.studies.attack.values import Aim, Answer, GoalResult
from nodes.byzantine.behaviours.veto import Veto
from tests.properties.random_powers import short_queue
from tests.simulation.attacks import weakened
from tests.simulation.studies.attacked_markets import examine, generated

pytestmark = pytest.mark.slow

SMALL = {"consensus.signatures": "fast", "validators": 5, "faults": []}


def result(goal, who, settings=None, name="explore-twins"):
    """The result of one goal alone."""
    settings = SMALL | (settings or {}) if name == "explore-twins" else {}
    market = AttackedMarket(chainsim.load(name, settings), who.split())
    plan = Planner(market).plan(Aim(goal))
    if not isinstance(plan, AttackPlan):
        return plan
    conditions = Conditions.of(market)
    return demonstrate(plan, conditions)[0]


@pytest.mark.parametrize(
    ("goal", "who", "settings", "expected"),
    [
        ("halt", "v3", {}, (2, "no")),
        ("halt", "v1 v3", {}, (2, "yes")),
        ("delay-freeze", "v3", {"consensus.protocol": "qbft"}, (1, "yes")),
        ("spend-twice", "v1 v3", {}, (3, "no")),
        ("spend-twice", "v1 v3 v4", {}, (3, "yes")),
        ("spend-twice", "v1 v2 v3 v4", {}, (3, "not excluded")),
        ("fake-payment", "v3", {"clients.via": ["v0", "v3"]}, (1, "yes")),
        ("veto-freeze", "v3", {"clients.via": "nearest"}, (1, "yes")),
        ("survive-vote", "v3", {"validators": 4}, (1, "yes")),
        ("expel", "v1 v2 v3 v4", {}, (4, "yes")),
        ("expel", "v1 v2 v3", {"validators": 4}, (3, "not excluded")),
        ("forge", "v1 v2 v3", {}, (4, "no")),
        ("forge", "v1 v2 v3 v4", {}, (4, "not excluded")),
        ("halt", "v3", {"consensus.protocol": "raft"}, (1, "not excluded")),
        ("veto-bid", "v3", {}, (2, "n/a")),
    ],
)
def test_a_goal_has_its_threshold_and_answer(goal, who, settings, expected):
    row = result(goal, who, settings)
    assert (row.needs, row.answer) == expected


def test_two_authorities_need_no_seats_to_take_money():
    row = result("forge", "role:ministry role:central-bank", name="sovereign-day")
    assert (row.needs, row.answer, row.means) == (0, "not excluded", "role")


def test_a_licensor_that_can_shrink_the_validator_set_gets_no_assurance():
    row = result("fake-payment", "role:licensor exchange-a", name="sovereign-day")
    assert (row.needs, row.answer, row.untried) == (3, "not excluded", "other-set")


def test_the_scenarios_own_freeze_is_attacked_at_its_time():
    market = AttackedMarket(chainsim.load("court-order"), ["exchange-a"])
    planned = next(step for step in market.plan if step.type == "FREEZE")
    order = market.freeze().order
    assert (order.at, order.from_) == (planned.at_us, planned.party)


@pytest.mark.parametrize("who", ["v3", "v1 v3"])
def test_members_that_never_attack_give_not_shown(monkeypatch, who):
    monkeypatch.setattr(Veto, "opposes", lambda _self, _request: False)
    assert result("veto-freeze", who).answer == "not shown"


def test_a_ledger_that_accepts_a_forgery_gives_exit_code_70(tmp_path):
    with weakened.own_key_will_do():
        test = chainsim.attack("explore-twins", "v3", SMALL, out=tmp_path)
    assert (test.answers["forge"], test.exit_code) == ("yes", 70)
    assert "This is a bug" in test.page.read_text()


def test_saved_files_and_remedies_give_the_stated_answers_in_a_generated_market(tmp_path):
    scenario = generated(6)
    who = [seat.id for seat in scenario.validators[1:3]]
    outcome = examine(scenario, who, tmp_path, remedies=True)
    assert "not shown" not in outcome["answers"].values()
    assert set(outcome["repeats"].values()) == {True}
    assert set(outcome["promises"].values()) == {"no"}


@pytest.mark.parametrize("goal", [Aim.HALT, Aim.VETO_BID])
def test_the_entry_node_through_which_days_and_auctions_open_gets_no_assurance(monkeypatch, goal):
    market = AttackedMarket(chainsim.load("sovereign-week"), ["exchange"])
    with short_queue():  # the first plan fills the payment queue, to try that power
        assert isinstance(Planner(market).plan(goal), AttackPlan)
    operator = next(step.party for step in market.plan if step.type == "DAY_OPEN")
    monkeypatch.setattr(market.members, "serve", lambda party: party == operator)
    row = Planner(market).plan(goal)
    assert (row.needs, row.answer, row.means) == (1, "not excluded", "entry-node")
    by_seats = GoalResult(goal=goal, needs=2, prospect=Prospect.CERTAIN, answer=Answer.YES)
    assert attack_findings(market, [by_seats]).remedy.prevents == ()


def test_a_removal_without_enough_signatures_is_refused_by_the_ledger_itself():
    assert result("survive-vote", "v1 v3").demonstration.code == "E_QUORUM"

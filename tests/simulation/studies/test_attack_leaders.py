"""``chainsim attack`` follows ``consensus.leaders``, and offers a list only if a run backs it."""

import shlex
from functools import cache
from unittest.mock import patch

import pytest

import chainsim
from chainsim.api import attack as job
from chainsim.runs.build import build
from chainsim.studies.attack import excerpt
from chainsim.studies.attack.demonstration import Conditions, demonstrate
from chainsim.studies.attack.findings import attack_findings, leaders_without_members
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import AttackPlan, Planner
from chainsim.studies.attack.values import Aim, Answer
from chainsim.studies.attack.wording import AttackWording
from scenarios.loader import load_text
from tests.cases import sized
from tests.properties.random_powers import short_queue
from tests.simulation.studies.attacked_markets import reached_in_full_run

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore:consensus.leaders:chainsim.ScenarioWarning"),
]

SMALL = {"consensus.signatures": "fast", "validators": 5, "faults": []}
PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


@pytest.fixture(autouse=True)
def small_payment_queue():
    with short_queue():
        yield


def small_market(who, settings):
    return AttackedMarket(chainsim.load("explore-twins", SMALL | settings), who.split())


@cache
def large_market(members, validators, protocol):
    """A market with the default time-outs, whose first ``members`` validators collude."""
    consensus = {"protocol": protocol, "signatures": "fast"}
    given = {"name": "large", "duration": "1m", "validators": validators, "consensus": consensus}
    scenario = chainsim.load(given | {"genesis": {"include": "market"}})
    return AttackedMarket(scenario, [f"v{index}" for index in range(members)])


def result(goal, market):
    plan = Planner(market).plan(Aim(goal))
    if not isinstance(plan, AttackPlan):
        return plan
    return demonstrate(plan, Conditions.of(market))[0]


@cache
def blocked_quorum(goal, protocol):
    """The row and the scenario of an attack by 7 of 19 validators, on a small budget of events."""
    market = large_market(7, 19, protocol)
    with patch.object(excerpt, "MAX_EVENTS", 55_000):
        return demonstrate(Planner(market).plan(Aim(goal)), Conditions.of(market))


def firms(licence="LICENSED", **more):
    """Six validators: a licensor, two exchanges and three that are no parties."""
    roles = {"regulator": "licensor", "east": "exchange", "west": "exchange"}
    parties = [
        {"id": "regulator", "role": "licensor"},
        {"id": "registry", "role": "registrar"},
        {"id": "ministry", "role": "ministry"},
        {"id": "bank", "role": "central-bank"},
        {"id": "east", "role": "exchange", "licence": licence},
        {"id": "west", "role": "exchange"},
    ]
    seats = [{"id": id_, "role": role, "city": "karachi"} for id_, role in roles.items()]
    seats += [{"id": id_, "city": "karachi"} for id_ in "abc"]
    genesis = {"include": "none", "currencies": ["PKR"], "parties": parties}
    market = {"schema": 6, "name": "firms", "duration": "10m", "validators": seats}
    return market | {"genesis": genesis, "workload": [{"kind": "days"}]} | more


@pytest.mark.parametrize("protocol", sized(["qbft"], ["pbft", "qbft"]))
def test_the_printed_list_of_leaders_leaves_one_member_no_goal(protocol, tmp_path):
    settings = SMALL | {"consensus.protocol": protocol}
    before = chainsim.attack("explore-twins", "v3", settings, out=tmp_path)
    remedy = before.findings.leader_remedy
    assert (before.answers["delay-freeze"], before.exit_code) == ("yes", 0)
    assert (remedy.leaders, remedy.prevents) == (("v0", "v1", "v2", "v4"), ("delay-freeze",))
    assert chainsim.load(remedy.demonstrations[0].file).consensus.leaders == remedy.leaders
    assert remedy.setting in before.page.read_text("utf-8")

    path, _, value = shlex.split(before.verdict.partition("--set ")[2])[0].partition("=")
    after = chainsim.attack("explore-twins", "v3", settings | {path: value}, out=tmp_path)
    assert set(after.answers.values()) == {"no", "n/a"}
    assert after.findings.leader_remedy is None


@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_a_sole_leader_halts_and_censors_alone_and_fails_strict(protocol, tmp_path):
    settings = SMALL | {"consensus.protocol": protocol, "consensus.leaders": ["v3"]}
    test = chainsim.attack("explore-twins", "v3", settings, out=tmp_path)
    reached = [row for row in test.findings.goals if row.answer == "yes"]
    assert [row.goal for row in reached] == ["halt", "veto-freeze", "delay-freeze", "survive-vote"]
    assert all(row.needs == 1 and reached_in_full_run(row, ("v3",)) for row in reached)
    assert (test.exit_code, test.findings.remedy.prevents) == (1, ())
    assert not test
    assert list(test.findings.leader_remedy.prevents) == [row.goal for row in reached]


@PROTOCOLS
def test_a_member_that_is_one_of_two_leaders_delays_but_does_not_halt(protocol):
    market = small_market("v3", {"consensus.protocol": protocol, "consensus.leaders": "v1,v3"})
    assert [result(goal, market).answer for goal in ("delay-freeze", "halt")] == ["yes", "no"]


def test_a_member_that_may_not_lead_still_delays_a_freeze_as_an_entry_node():
    market = small_market("v3", {"consensus.leaders": "v0,v1", "clients.via": ["v3", "v0"]})
    row = result("delay-freeze", market)
    assert (row.answer, row.means) == ("yes", "entry-node")


@pytest.mark.parametrize(("leaders", "answer"), [("east,west", "not excluded"), ("east,a", "no")])
def test_a_licensor_that_can_expel_all_leaders_gets_no_assurance(leaders, answer):
    scenario = chainsim.load(firms(), {"consensus.leaders": leaders})
    assert result("delay-freeze", AttackedMarket(scenario, ["regulator"])).answer == answer


@pytest.mark.parametrize(
    ("who", "listed", "expected"),
    [
        ("v3", "v4,v3,v1", ("v4", "v1")),
        ("v3", "v4,v3", ("v4", "v0", "v1", "v2")),
        ("v3", "v0,v1", ()),
        ("v0 v1 v2 v3", "v0,v4", ()),
    ],
)
def test_the_offered_list_keeps_the_users_own_and_has_more_than_f_leaders(who, listed, expected):
    assert leaders_without_members(small_market(who, {"consensus.leaders": listed})) == expected


def test_no_list_is_offered_if_its_run_decides_nothing(monkeypatch, tmp_path):
    def undecided_under_a_list(plan, conditions):
        return (
            (plan.row, "") if conditions.base.consensus.leaders else demonstrate(plan, conditions)
        )

    monkeypatch.setattr(job, "demonstrate", undecided_under_a_list)
    test = chainsim.attack("explore-twins", "v3", SMALL, out=tmp_path)
    assert (test.answers["delay-freeze"], test.findings.leader_remedy) == ("yes", None)


@pytest.mark.parametrize(("protocol", "is_offered"), [("qbft", True), ("besu", False)])
def test_a_list_is_offered_only_if_the_users_input_takes_one(
    protocol, is_offered, monkeypatch, tmp_path
):
    # Skipping the first attacks leaves their goals open, and saves Besu's many empty blocks.
    monkeypatch.setattr(job.AttackJob, "_demonstrate", lambda *_: ())
    settings = SMALL | {"consensus.protocol": protocol}
    test = chainsim.attack("explore-twins", "v3", settings, out=tmp_path)
    assert (test.findings.leader_remedy is not None) is is_offered


@pytest.mark.parametrize(
    ("who", "steps", "answer"),
    [
        ("east", [], "n/a"),
        ("east", [{"at": "2m", "license": "east"}], "no"),
        ("east a b", [{"license": "east"}], "yes"),
    ],
)
def test_a_licence_that_a_step_grants_can_be_revoked(who, steps, answer):
    market = AttackedMarket(chainsim.load(firms("NONE", steps=steps)), who.split())
    assert result("survive-revocation", market).answer == answer


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize("goal", ["halt", "veto-freeze", "delay-freeze", "fake-payment"])
def test_members_that_block_every_quorum_show_it_in_few_events(goal, protocol):
    """Waiting until six members could have lost the lead would take four times as long."""
    market = large_market(7, 19, protocol)
    row, _ = blocked_quorum(goal, protocol)
    assert row.answer is Answer.YES
    assert row.demonstration.watched_us == market.brief_watch_us < market.watch_us


@pytest.mark.parametrize(("goal", "blocked"), [("halt", "payment"), ("veto-freeze", "freeze")])
def test_the_evidence_of_a_brief_watch_is_the_missing_quorum(goal, blocked):
    market = large_market(7, 19, "pbft")
    row, _ = blocked_quorum(goal, "pbft")
    wording = AttackWording(attack_findings(market, [row]), market.scenario)
    assert wording.cells(row)[2:] == ("YES", f"no {blocked}: 12 others, but a quorum is 13")


def test_a_brief_veto_outlasts_the_turn_of_an_honest_leader():
    market = large_market(7, 19, "pbft")
    _, text = blocked_quorum("veto-freeze", "pbft")
    world = build(load_text(text), memoise=True).world
    world.run(market.opening.at_us + market.brief_watch_us)
    # Members lead the first four views, and the twelve honest validators the next ones.
    assert min(host.node.replica.view for host in world.validators) >= 4 + 12


def test_members_that_leave_a_quorum_are_watched_until_all_have_lost_the_lead():
    market = large_market(4, 13, "pbft")
    row = result("veto-freeze", market)
    assert row.answer is Answer.NO
    assert row.demonstration.watched_us == market.watch_us > market.brief_watch_us

"""Only the validators of ``consensus.leaders`` lead, and a variant may have its own order."""

import msgspec
import pytest
from msgspec.structs import replace

from chainsim import load, run
from chainsim.cli.find_failures.evidence import judged
from chainsim.dashboard.app import App
from chainsim.results.history.evidence import read_evidence
from chainsim.runs.build import build
from chainsim.support.exit_codes import Refused
from chainsim.testing import CheckFailed, WrongUse, cluster
from consensus.declaration import rotating
from consensus.pbft.replica import Replica as Pbft
from consensus.protocol import Environment
from consensus.qbft.core import Core as QbftCore
from consensus.qbft.replica import Replica as Qbft
from consensus.types import Committee, Member
from scenarios.market.committee import keyless_committee
from scenarios.market.genesis import cheap_genesis
from tests.simulation.consensus.leader_orders import backwards, two_views_each, variant
from tests.unit.dashboard.support import live, screen, until, validator_rows

pytestmark = pytest.mark.slow

both = pytest.mark.parametrize("protocol", ["pbft", "qbft"])

BASE = """
schema = 6
name = "leaders"
duration = "30s"
validators = 4
workload = [{ kind = "transfers", rate = "2/s", stop = "8s" }]
"""


def one_ahead(committee, view, _last):
    return committee.primary(view + 1)


def before_the_last(committee, view, last):
    return committee.ids[(max(committee.position(last), 0) - 1 - view) % committee.n]


def leaders_through_crashes(c, crashes=2):
    """Crash the leader several times, and return who led before and after each crash."""
    leaders = [c.leader]
    for number in range(crashes):
        victim = c.leader
        c.crash(victim)
        c.submit(f"payment {number}")
        c.run_until(lambda c, label=f"payment {number}": label in c.final, within="5m")
        c.restart(victim)
        c.settle()
        leaders.append(c.leader)
    c.check()
    return leaders


def refusal(source, **settings):
    with pytest.raises(Refused) as caught:
        load(source, settings={f"consensus.{key}": value for key, value in settings.items()})
    return str(caught.value)


def test_listed_members_take_turns_and_all_lead_once_none_is_left():
    first = Committee(0, (Member(id_, b"") for id_ in "abcd"), listed_leaders="ceb")
    assert [first.primary(view) for view in range(3)] == ["c", "b", "c"]
    assert first.keyless_successor(1, "abcde", first.settings).leaders == ("c", "e", "b")
    assert first.keyless_successor(1, "ad", first.settings).leaders == ("a", "d")


@both
def test_only_listed_validators_replace_a_crashed_leader(protocol):
    c = cluster(4, protocol=protocol, settings={"consensus.leaders": ["r3", "r1"]})
    leaders = leaders_through_crashes(c)
    # Under QBFT, r1 proposes the payment's block, and then it is r3's turn again.
    assert leaders == {"pbft": ["r3", "r1", "r3"], "qbft": ["r3", "r3", "r3"]}[protocol]


def test_selectors_names_and_later_validators_become_the_list_of_the_genesis():
    entries = ["Central Bank", "city:islamabad", "role:ministry", "exchange-c"]
    scenario = load("programme", settings={"consensus.leaders": entries})
    genesis = cheap_genesis(scenario)
    assert genesis.leaders == ("central-bank", "ministry", "regulator", "exchange-c")
    assert keyless_committee(scenario).leaders == genesis.committee.leaders == genesis.leaders[:3]
    assert genesis.hash != replace(genesis, leaders=msgspec.UNSET).hash


@both
def test_a_listed_validator_may_lead_once_it_is_admitted(protocol):
    settings = {
        "consensus.protocol": protocol,
        "consensus.leaders": ["exchange-c", "role:licensor", "v1"],
    }
    settings["steps"] = [{"license": "exchange-c"}, {"admit": "exchange-c"}]
    c = cluster(scenario="programme", settings={**settings, "workload": [], "expect": {}})
    c.run_for("30s")
    c.settle()
    assert "exchange-c" in c.replica("ministry").committee.leaders
    c.check()


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        ({"protocol": "raft"}, "Raft must be free to elect"),
        ({"protocol": "besu"}, "Besu lets every validator propose"),
        ({"protocol": "chainsim.examples.hotstuff:HotStuff"}, "in its own code"),
        ({"protocol": "chainsim.examples.one_leader:OneLeader"}, "in its own code"),
        ({"leaders": []}, "at least one validator"),
        ({"leaders": ["v0", "nobody"]}, 'unknown validator "nobody"'),
        ({"leaders": ["role:bank"]}, "picks none of the first validators"),
        ({"leaders": ["random:1"]}, "expected an id"),
    ],
)
def test_a_list_that_cannot_be_followed_is_refused_with_its_reason(settings, reason):
    assert reason in refusal(BASE, **{"leaders": ["v0", "v1"], **settings})


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("own_order", [False, True])
def test_a_proof_of_cheating_verifies_only_with_the_true_leaders(own_order, tmp_path):
    settings = {"consensus.leaders": ["v3", "v2"]}
    if own_order:
        settings = {
            "consensus.protocol": variant(Pbft, "Proving", leader=backwards, follows_leader=True)
        }
    faults = ["crash node=v3 at=2s for=10s", "byzantine node=v2 behaviour=bogus-new-view"]
    done = run(BASE, settings={**settings, "faults": faults}, out=tmp_path)
    (path,) = done.folder.glob("evidence/*v2*")
    content = read_evidence(path, done.scenario.consensus.protocol)
    assert judged(content, done.scenario)[0].holds
    # Under the usual order, v2 doesn't lead view 1, so its NEW-VIEW would prove nothing.
    usual = replace(content, leaders=msgspec.UNSET, protocol=msgspec.UNSET)
    assert not judged(usual, None)[0].holds


@pytest.mark.parametrize(
    ("base", "rule", "expected"),
    [
        (Pbft, backwards, ["r3", "r2", "r1"]),
        (Pbft, one_ahead, ["r1", "r2", "r3"]),
        (Pbft, two_views_each, ["r0", "r1", "r2"]),
        (Qbft, backwards, ["r3", "r3", "r3"]),
        (Qbft, before_the_last, ["r3", "r1", "r3"]),
    ],
)
def test_one_function_gives_a_variant_its_own_order(base, rule, expected):
    c = cluster(4, protocol=variant(base, "Following", leader=rule, follows_leader=True))
    assert leaders_through_crashes(c) == expected


@pytest.mark.parametrize("base", [Pbft, Qbft])
@pytest.mark.parametrize(("rule", "leader"), [(backwards, "r4"), (one_ahead, "r1")])
def test_a_change_of_validators_does_not_rotate_a_variants_own_order(base, rule, leader):
    c = cluster(5, protocol=variant(base, "Unrotated", leader=rule, follows_leader=True))
    assert c.party("r0").expel("r3").ok
    c.submit("payment")
    c.check()
    assert c.replica("r0").committee.epoch == 1
    assert c.leader == leader


def test_a_variant_that_follows_the_shipped_order_keeps_its_leader():
    c = cluster(5, protocol=variant(Pbft, "Usual", follows_leader=True))
    c.change_view()
    c.settle()
    assert c.party("r0").expel("r3").ok
    c.submit("payment")
    c.check()
    assert c.leader == "r1"


class OwnEnvironment(Pbft):
    """A variant that builds an ``Environment`` without ``keeps_leader``."""

    DECLARATION = Pbft.DECLARATION

    def __init__(self, environment):
        fields = msgspec.structs.asdict(environment)
        del fields["keeps_leader"]
        super().__init__(Environment(**fields))


@pytest.mark.parametrize(("version", "leader"), [(11, "r0"), (12, "r1")])
def test_a_variant_with_its_own_environment_follows_the_ledgers_rules(version, leader):
    c = cluster(5, protocol=OwnEnvironment, settings={"genesis.rules_version": version})
    c.change_view()
    c.settle()
    assert c.party("r0").expel("r3").ok
    c.submit("payment")
    c.check()
    assert c.leader == leader


@pytest.mark.parametrize("base", [Pbft, Qbft])
def test_an_order_that_keeps_an_expelled_leader_fails(base):
    founders = variant(
        base, "Founders", leader=lambda _, view, __: f"r{view % 4}", follows_leader=True
    )
    c = cluster(5, protocol=founders)

    def expel_and_go_on():
        c.party("r1").expel("r0")
        c.submit("payment")
        c.check()

    with pytest.raises(ValueError, match="names 'r0' for view 0 of epoch 1"):
        expel_and_go_on()


def test_the_dashboard_follows_a_variants_own_order():
    protocol = variant(Pbft, "Watched", leader=one_ahead, follows_leader=True)
    settings = {"consensus.protocol": protocol, "faults": ["crash node=v1 at=2s for=10s"]}
    app = App(live(load(BASE, settings)), 1_000)
    for at_us, leader in ((1_000_000, "v1"), (8_000_000, "v2")):
        until(app.run, at_us)
        rows = validator_rows(screen(app, 80, 24))
        assert [name for name, (_, lane) in rows.items() if lane.endswith("■")] == [leader]
        assert rows[leader][0] == "leads"


@pytest.mark.parametrize("own_order", [False, True])
def test_the_specification_accepts_other_leaders(own_order):
    settings = {"consensus.leaders": ["v3", "v1"]}
    if own_order:
        protocol = variant(Pbft, "Specified", leader=backwards, follows_leader=True)
        settings = {"consensus.protocol": protocol}
    scenario = load(BASE, {**settings, "faults": ["crash node=v3 at=2s for=10s"]})
    result = build(scenario, further=("specification",)).run()
    (check,) = (check for check in result.checks if check.name == "specification")
    assert check.ok
    assert check.judged


def test_the_progress_bound_counts_every_view_of_a_failed_leader():
    protocol = variant(
        Pbft,
        "Patient",
        leader=lambda committee, view, _: committee.primary(view // 3),
        follows_leader=True,
    )
    c = cluster(7, protocol=protocol)
    c.crash("r0")
    c.crash("r1")
    c.submit("payment")
    c.run_until("final", within="5m")
    assert c.leader == "r2"
    c.check()


def test_the_checks_follow_an_order_that_the_variant_implements_itself():
    class OwnCore(QbftCore):
        def proposer_in(self, view):
            return before_the_last(self.committee, view, self.last)

    def init(self, environment):
        Qbft.__init__(self, environment)
        self.core.__class__ = OwnCore

    c = cluster(4, protocol=variant(Qbft, "Declared", init, leader=before_the_last))
    assert leaders_through_crashes(c)[0] == "r3"

    undeclared = cluster(4, protocol=variant(Qbft, "Undeclared", init))
    with pytest.raises(CheckFailed):
        leaders_through_crashes(undeclared)


def test_a_variant_of_qbft_that_leaves_the_field_out_keeps_its_leaders():
    shipped = leaders_through_crashes(cluster(4, protocol="qbft"))
    c = cluster(4, protocol=variant(Qbft, "LeftOut", leader=rotating))
    assert leaders_through_crashes(c) == shipped


@pytest.mark.parametrize("base", [Pbft, Qbft])
def test_an_order_that_is_only_declared_is_refused(base):
    with pytest.raises(WrongUse, match="follows_leader=True"):
        cluster(4, protocol=variant(base, "OnlyDeclared", leader=backwards))


@pytest.mark.parametrize(
    ("base", "rule", "settings", "reason"),
    [
        (Pbft, before_the_last, {}, "depends on the last proposer"),
        (Pbft, lambda committee, view, last: view, {}, "names 0 for view 0"),
        (Qbft, lambda committee, view, last: committee.ids[view], {}, "raised IndexError"),
        (Qbft, before_the_last, {"leaders": ["v0", "v1"]}, "choose among committee.leaders"),
    ],
)
def test_an_order_that_cannot_work_is_refused(base, rule, settings, reason):
    protocol = variant(base, "Unworkable", leader=rule, follows_leader=True)
    assert reason in refusal(BASE, protocol=protocol, **settings)


def test_qbft_does_not_skip_the_last_running_leader_while_an_epoch_ends() -> None:
    """v1 misses its turns and so counts as absent. It is back when the other leader crashes."""
    faults = (
        "pause node=v1 at=1ms for=1400ms",
        "add-validator node=new at=700ms proposer=v2",
        "crash node=v0 at=1400ms",
    )
    settings = ["consensus.protocol=qbft", "validators=5", 'consensus.leaders=["v0", "v1"]']
    scenario = load("explore-base", settings, faults=faults)
    simulation = build(scenario)
    assert [check.name for check in simulation.run().checks if not check.ok] == []
    assert simulation.world.validators[2].node.committee.epoch == 1

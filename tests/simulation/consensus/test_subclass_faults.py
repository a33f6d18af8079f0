"""A subclass of a shipped replica gets the same faults and searches as that replica."""

import threading

import pytest
from msgspec.structs import replace

from chainsim import Attack
from chainsim.api.sweep_plan import refuse_if_nothing_to_draw
from chainsim.explore.exhaust.bound import NotExplorable, bound_of, setting_of
from chainsim.explore.exhaust.search import Search
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategies import drawn
from chainsim.runs.build import build
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from consensus.events import Receive
from consensus.messages import CertifiedBatch, Commit, CommitCertificate
from consensus.pbft.replica import Replica
from consensus.qbft.replica import Replica as QbftReplica
from consensus.raft.replica import Replica as RaftReplica
from scenarios.errors import ScenarioErrors
from scenarios.loader import load
from tests.cases import sized

pytestmark = pytest.mark.slow

TWO_PHASE = "chainsim.examples.two_phase:TwoPhase"


class Pbft(Replica):
    pass


class Qbft(QbftReplica):
    pass


class Raft(RaftReplica):
    pass


class OnePhase(Replica):
    DECLARATION = replace(Replica.DECLARATION, votes=(Commit,))


class RemembersProposal(Replica):
    """Notes a repeated proposal, which changes nothing in the shipped replica."""

    proposals = 0

    def handle(self, event):
        if isinstance(event, Receive) and event.message.TYPE == "pre-prepare":
            self.proposals = min(2, self.proposals + 1)
        return super().handle(event)


class HoldsLock(Replica):
    def __init__(self, environment):
        super().__init__(environment)
        self.lock = threading.Lock()


def base(protocol, *settings):
    name = protocol if isinstance(protocol, str) else f"{__name__}:{protocol.__name__}"
    return load("explore-base", (f"consensus.protocol={name}", *settings))


@pytest.mark.parametrize(("name", "subclass"), [("pbft", Pbft), ("qbft", Qbft), ("raft", Raft)])
def test_sweep_draws_the_same_faults_for_a_subclass(name, subclass):
    shipped, own, kinds = base(name), base(subclass), set()
    only_byzantine = {"outsider", "diverge"}
    # The sample goes on until it has drawn both of these kinds.
    for seed in range(300):
        for_own = drawn(own, "random", model_of(own), seed)
        for_shipped = drawn(shipped, "random", model_of(shipped), seed)
        assert for_own.consensus.leaders == for_shipped.consensus.leaders
        assert for_own.faults == for_shipped.faults
        kinds.update(fault.kind for fault in for_own.faults)
        if seed >= sized(10, 300) and (name == "raft" or only_byzantine <= kinds):
            break
    assert (only_byzantine <= kinds) == (name != "raft")


@pytest.mark.parametrize(("name", "subclass"), [("pbft", Pbft), ("qbft", Qbft)])
def test_subclass_meets_an_outsider_and_diverges_like_the_shipped_replica(name, subclass):
    faults = 'faults=[{kind="outsider", at="1s", for="1s"}, {kind="diverge", node="v1", at="1s"}]'
    shipped, own = (build(base(each, faults)).run() for each in (name, subclass))
    assert own.ok
    assert all(fault.touched for fault in own.faults)
    assert (own.digest, own.rejected) == (shipped.digest, shipped.rejected)


@pytest.mark.parametrize("protocol", [OnePhase, TWO_PHASE])
@pytest.mark.parametrize("fault", ['kind="outsider"', 'kind="diverge", node="v1"'])
def test_protocol_with_other_votes_or_no_declaration_refuses_these_faults(protocol, fault):
    with pytest.raises(ScenarioErrors, match=r"only the messages of pbft|or a subclass"):
        base(protocol, f"faults=[{{{fault}, at='1s'}}]")


def test_subclass_of_raft_may_diverge():
    assert (
        build(base(Raft, 'faults=[{kind="diverge", node="v1", at="1s"}]')).run().faults[0].touched
    )


@pytest.mark.parametrize(
    ("strategy", "kind", "sizes"),
    [("twins", "outsider", (4,)), ("pct", "diverge", (4,)), ("swarm", "diverge", (1,))],
)
def test_sweep_that_can_draw_no_requested_kind_is_refused(strategy, kind, sizes, monkeypatch):
    monkeypatch.setattr("chainsim.api.sweep_plan.TRIAL_SEEDS", 10)
    scenario = base(Pbft)
    model = replace(model_of(scenario), kinds=(kind,), sizes=sizes)
    job = Job(base=scenario, strategy=strategy, model=model)
    with pytest.raises(Refused, match=f"draws none of the fault kinds {kind}"):
        refuse_if_nothing_to_draw(job, 0, exact_sizes=False)


def test_sweep_of_a_subclass_gives_no_advice_on_claims():
    scenario = base(Pbft)
    model = replace(model_of(scenario), kinds=("outsider",), sizes=(4,))
    job, found = Job(base=scenario, strategy="swarm", model=model), Sweep()
    found.merge(run_chunk(job, 0, 1))
    assert found.coverage["fault:outsider"]
    assert report(job, 0, {}, found).never_claimed == ()


def states(protocol):
    scenario = base(protocol)
    bound = bound_of(scenario, views=1, timeouts=0, requests=1, plain=False, symmetry=True)
    coverage = Search(bound, setting_of(scenario, bound)).run()
    assert coverage.found is None
    return coverage.states


def test_exhaust_takes_a_subclass_and_tells_its_own_states_apart():
    assert states(Qbft) == states("qbft")
    assert states(Pbft) == states("pbft") < states(RemembersProposal)


def test_exhaust_refuses_what_it_cannot_compare():
    with pytest.raises(Refused, match=r"own attributes \(lock\)"):
        states(HoldsLock)
    for protocol in (Raft, OnePhase, TWO_PHASE):
        with pytest.raises(NotExplorable, match="their subclasses"):
            states(protocol)


class OneVoteThrice(Attack):
    def on_receive(self, seen):
        if seen.TYPE == "pre-prepare":
            head, place = (seen.chain, seen.epoch, self.id), (0, seen.sequence, seen.digest)
            proof = CommitCertificate(seen.epoch, *place, (self.sign(Commit(*head, *place)),) * 3)
            block = self.sign(CertifiedBatch(*head, seen.sequence, seen.batch, proof))
            assert block.certificate == proof
            self.send("r1", block)


def test_attack_signs_a_certificate_with_its_votes():
    c = cluster()
    c.byzantine("r3", OneVoteThrice)
    c.drop("commit", to="r1", for_="1s")
    c.submit("a")
    c.settle()
    c.check()
    assert c.final == ("a",)

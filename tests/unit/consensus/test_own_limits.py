"""Runs and sweeps keep to the faults that a protocol tolerates, and say what they left out."""

import shlex
import sys
from collections import Counter
from hashlib import sha256

import pytest
from msgspec.structs import replace

from chainsim.examples import tendermint
from chainsim.examples.one_leader import OneLeader
from chainsim.examples.two_phase import TwoPhase
from chainsim.explore.generate.model import hostile_in, model_of
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.strategies import drawn
from chainsim.explore.sweep.terminal import caveats
from chainsim.runs.users_code.digest_guard import ForeignDigest
from chainsim.testing import cluster
from chainsim.users_protocols.external import commands
from consensus.declaration import Declaration
from consensus.declaring.external import declaration_in, name_of
from consensus.effects import Deliver, Milestone
from consensus.pbft.replica import Replica
from consensus.types import Committee, Member
from scenarios.faults.membership import LASTING
from scenarios.loader import load
from scenarios.loading.cross_field_rules.rules import problems


class FiveF(OneLeader):
    DECLARATION = replace(OneLeader.DECLARATION, resilience="5f+1", opaque=True)


class Subclass(Replica):
    pass


class Wrapper:
    def __init__(self, environment):
        self.inner = Replica(environment)

    def __getattr__(self, name):
        if name == "states_since":  # a wrapper needn't forward the optional members
            raise AttributeError(name)
        return getattr(self.inner, name)


def factory(environment):
    return Wrapper(environment)


class Undeclared(TwoPhase):
    pass


class Declares(OneLeader):
    DECLARATION = replace(OneLeader.DECLARATION, membership=True)


class Declines(Replica):
    DECLARATION = replace(Replica.DECLARATION, membership=False)


class Hashes(OneLeader):
    def handle(self, event):
        return [*map(self.changed, super().handle(event))]

    def changed(self, effect):
        is_named = isinstance(effect, Milestone)
        return replace(effect, digest=sha256(effect.digest).digest()) if is_named else effect


class SwapsBatch(Hashes):
    def changed(self, effect):
        if isinstance(effect, Deliver):
            return replace(effect, batch=replace(effect.batch, time_us=1))
        return effect


def base(protocol, *overrides):
    name = f"consensus.protocol={__name__}:{protocol.__name__}"
    return load("explore-protocol", [name, *overrides])


def reported(scenario, coverage=()):
    found = Sweep()
    found.runs, found.coverage = 1, Counter(coverage)
    found.wall_ns = found.busy_ns = 80 * 10**9
    return report(Job(base=scenario, strategy="swarm", model=model_of(scenario)), 0, {}, found)


@pytest.mark.parametrize(
    ("model", "resilience", "n", "sizes"),
    [
        ("byzantine", "", 6, (1, 4, 4, 2)),
        ("byzantine", "3f+1", 6, (1, 5, 4, 2)),
        ("byzantine", "5f+1", 7, (1, 6, 5, 2)),
        ("byzantine", "5f - 1", 9, (2, 7, 6, 3)),
        ("crash", "3f+1", 5, (1, 4, 3, 1)),
    ],
)
def test_quorums_follow_the_resilience_in_an_external_name(model, resilience, n, sizes):
    bound = declaration_in(name_of("a:b", model, "datagram", 5, resilience)).fault_bound
    found = Committee(0, (Member(str(k), b"") for k in range(n)), bound)
    assert (found.f, found.quorum, found.safe_quorum, found.weak_quorum) == sizes


@pytest.mark.parametrize("resilience", ["2f+1", "3f", "five", 5])
def test_impossible_resilience_is_refused(resilience):
    with pytest.raises(ValueError, match="resilience"):
        Declaration(resilience=resilience)


@pytest.mark.slow
@pytest.mark.parametrize(("down", "is_excused"), [([5, 6], True), ([0], False)])
def test_protocol_is_blamed_only_within_its_resilience(down, is_excused):
    ids = [node.id for node in base(FiveF, "validators=7").validators]
    crash = f'faults=[{{kind="crash", nodes={[ids[place] for place in down]}, at="1s"}}]'
    found = run_scenario(base(FiveF, "validators=7", crash)).failure("liveness")
    assert ("5 of the 6 validators" in found.detail) == is_excused
    assert ("quorum" in found.category) == is_excused


@pytest.mark.slow
@pytest.mark.parametrize("strategy", ["swarm", "twins", "byzzfuzz"])
def test_sweeps_use_the_declared_budget_and_no_more(strategy):
    own = base(FiveF)
    runs = [drawn(own, strategy, model_of(own), seed) for seed in range(12)]
    assert set(model_of(own).sizes) == {6, 7, 8, 11}
    assert max(len(hostile_in(run)) - (len(run.validators) - 1) // 5 for run in runs) == 0


def test_scenario_beyond_the_declared_budget_is_refused():
    liars = 'faults=[{kind="byzantine", node="random:2", behaviour="silent"}]'
    own = replace(base(Subclass, "validators=7", liars), consensus=base(FiveF).consensus)
    assert "7 validators tolerate 1" in problems(own)[0].message


@pytest.mark.slow
@pytest.mark.parametrize(
    "protocol", [Subclass, Wrapper, factory, Declares, Undeclared, Hashes, Declines]
)
def test_membership_is_drawn_only_where_it_is_supported(protocol):
    own, is_supported = base(protocol), protocol in (Subclass, Wrapper, factory, Declares)
    runs = [drawn(own, "swarm", model_of(own), seed) for seed in range(12)]
    assert any(run.observers for run in runs) == is_supported
    assert any(fault.kind in LASTING for run in runs for fault in run.faults) == is_supported
    assert ("membership changes and observers" in reported(own).attacks_not_made) != is_supported


def test_sweep_says_that_opaque_messages_were_not_forged():
    line = "not tested: forged messages, because the protocol declares opaque=True"
    assert line in caveats(reported(base(FiveF)))
    assert "Byzantine validators" in reported(base(FiveF, "explore.sizes=[5]")).attacks_not_made


@pytest.mark.slow
@commands.temporary_permissions()
def test_sweep_names_the_packets_without_mutable_fields():
    command = commands.setting(shlex.join([sys.executable, "-S", tendermint.__file__]))
    liar = 'faults=[{kind="byzantine", node="n2", behaviour="alter-messages"}]'
    own = load("explore-protocol", [command, liar])
    coverage = run_scenario(own).coverage
    seen = [name for name in coverage if name.startswith("mutable:")]
    assert "a leader's rival proposals" in reported(own, seen).attacks_not_made
    seen += [name for name in coverage if name == "leader-elected"]
    assert "forged messages (ping)" in reported(own, [*seen, "immutable:ping"]).attacks_not_made
    assert [*reported(own, seen).attacks_not_made] == ["membership changes and observers"]


def test_slow_sweep_has_a_rate():
    slow = reported(base(FiveF))
    assert slow.seeds_per_s == slow.seeds_per_core_s == 0.013


def test_block_hash_is_a_misuse_of_the_interface():
    assert [found.category for found in run_scenario(base(Hashes)).found] == ["interface"]
    c = cluster(protocol=Hashes)
    c.submit("a")
    with pytest.raises(ForeignDigest, match=r"must name Batch\.digest"):
        c.run_for("1s")


@pytest.mark.slow
def test_delivering_another_batch_remains_a_violation():
    assert "delivered a batch" in run_scenario(base(SwapsBatch)).failure("agreement").detail

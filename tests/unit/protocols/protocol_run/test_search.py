"""The strategy ``protocol``: its moves, its place in the default sweep, and its schedules."""

import shlex
import sys

import pytest
from msgspec.structs import replace

from chainsim import Node
from chainsim.api.sweep_plan import Plan, job_for
from chainsim.examples import tendermint
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.protocol.schedules import Runs
from chainsim.explore.sweep import protocol_runs
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategy_mix import parts_of
from chainsim.runs.long_runs import progress_limit
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external import commands
from chainsim.users_protocols.protocol_run.replay import replay_scenario_of
from scenarios.loader import load
from scenarios.tables import schedule_spec as spec
from tests.cases import sized
from tests.unit.protocols.protocol_run.bench import base, repeats
from tests.unit.protocols.protocol_run.small_nodes import Busy, Chatty, Switched, Switching

pytestmark = pytest.mark.slow

REPAIRED = "chainsim.examples.hotstuff:Repaired"


def job(scenario, tmp_path, strategy="swarm", **options):
    plan = Plan(first=0, last=1, strategy=strategy, out=tmp_path, **options)
    return job_for(scenario, plan, fixed_size=False)


def test_a_correct_protocol_raises_no_alarm_and_each_kind_of_step_replays():
    kinds = set()
    for seed in range(sized(40, 30_000)):
        finished = Runs(base(REPAIRED), FaultModel(), 0).blind(seed)
        assert not finished.error
        assert not finished.kernel.judge.has_failed
        if new := {kind for kind, *_ in finished.kernel.taken} - kinds:
            kinds |= new
            assert repeats(finished)
    assert kinds >= {spec.Deliver, spec.Timer, spec.Submit, spec.Reboot, spec.Lie, spec.Sync}


@commands.temporary_permissions()
def test_the_pipe_finds_a_forgotten_lock_and_replays_it():
    command = shlex.join([sys.executable, "-S", tendermint.__file__, "volatile-lock"])
    scenario = load("explore-protocol", [commands.setting(command)])
    runs = (Runs(scenario, FaultModel(), 0).blind(seed) for seed in range(200))
    found = next(it for it in runs if it.kernel.judge.has_failed)
    assert run_scenario(replay_scenario_of(found.kernel)).worst.category == "lock"


@pytest.mark.parametrize(
    ("kinds", "expected"),
    [
        (("partition",), set()),
        (("crash",), {spec.Reboot}),
        (("byzantine",), {spec.Reboot, spec.Lie}),
    ],
)
def test_kinds_restrict_the_moves(kinds, expected):
    taken, byzantine = set(), set()
    for seed in range(8):
        kernel = Runs(base(REPAIRED), FaultModel(kinds=kinds), 0).blind(seed).kernel
        taken |= {kind for kind, *_ in kernel.taken}
        byzantine |= {*kernel.byzantine}
    assert taken & {spec.Reboot, spec.Lie} == expected
    assert bool(byzantine) == ("byzantine" in kinds)


def test_each_default_seed_ends_with_the_protocol_alone_unless_the_scenario_has_assets(tmp_path):
    plain = job(base(REPAIRED), tmp_path)
    assert {parts_of(plain, seed)[-1] for seed in range(40)} == {("protocol", n) for n in range(40)}
    money = job(load("explore-base", [f"consensus.protocol={REPAIRED}"]), tmp_path)
    assert "protocol" not in {name for seed in range(40) for name, _ in parts_of(money, seed)}


def test_a_built_in_protocol_cannot_run_alone(tmp_path):
    with pytest.raises(Refused, match=r"only a chainsim\.Node or an external protocol"):
        job(load("explore-protocol"), tmp_path, "protocol")


def test_a_node_can_be_swept_with_mangle_alone(tmp_path):
    chunk = run_chunk(job(base(REPAIRED), tmp_path, "random", kinds="mangle", sizes="4"), 0, 1)
    assert (chunk.failures, chunk.coverage["fault:mangle"]) == (0, 1)


class Wide(Node):
    fault_model = "byzantine"
    resilience = "5f+1"
    signers = ()


def test_twins_names_the_size_that_a_protocol_needs(tmp_path):
    with pytest.raises(Refused, match="add --sizes 6"):
        job(load("explore-twins", [f"consensus.protocol={__name__}:Wide"]), tmp_path, "twins")


BOOTS = iter(range(10**9))


class Moody(Node):
    """Forks only the first time that it runs."""

    fault_model = "crash"

    def on_boot(self, records):
        self.decide(1, None, block=next(BOOTS) == 0)


def test_a_find_that_does_not_repeat_is_reported_as_nondeterminism(tmp_path):
    own = job(base(Moody), tmp_path, "protocol")
    assert protocol_runs.run_schedules(own, 0, own.base).worst.category == "nondeterminism"


@pytest.mark.parametrize(
    ("protocol", "unjudged"), [(Chatty, ("safety", "liveness")), (REPAIRED, ("liveness",))]
)
def test_a_seed_in_which_nothing_is_decided_has_not_judged_safety(
    monkeypatch, tmp_path, protocol, unjudged
):
    monkeypatch.setattr(protocol_runs, "EVENTS", 100)
    own = job(base(protocol), tmp_path, "protocol")
    assert protocol_runs.run_schedules(own, 0, own.base).unjudged == unjudged


@pytest.mark.parametrize(
    ("protocol", "limit"), [(Chatty, "MAX_MESSAGES"), (Busy, "MAX_DECIDING_MESSAGES")]
)
def test_a_full_run_without_progress_is_given_up_as_undecided(monkeypatch, protocol, limit):
    monkeypatch.setattr(progress_limit, limit, 300)
    outcome = run_scenario(replace(base(protocol), explore=None), gives_up=True)
    assert (outcome.undecided, outcome.found) == (True, ())


@pytest.mark.parametrize(("protocol", "forks"), [(Switching, False), (Switched, True)])
def test_a_full_run_compares_a_parent_with_the_block_before(protocol, forks):
    outcome = run_scenario(replace(base(protocol), explore=None, duration=100_000))
    assert ("agreement" in {found.check for found in outcome.found}) == forks

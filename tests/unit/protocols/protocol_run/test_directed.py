"""Directed runs find the forks that need a goal, repeat as steps, and keep to the allowed kinds."""

import shlex
import sys
from unittest.mock import Mock

import pytest

from chainsim.examples import tendermint
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.partition import (
    ActivePartition,
    PartitionOptions,
    SharedParts,
)
from chainsim.explore.protocol.directed.profile import ProtocolProfile
from chainsim.explore.protocol.schedules import SETUP_EVENTS, Runs
from chainsim.users_protocols.external import commands
from scenarios.loader import load
from scenarios.support.rng import Stream
from scenarios.tables import schedule_spec as spec
from tests.cases import sized
from tests.known_bugs import basic_hotstuff, paxos, qbft, simplex
from tests.unit.protocols.protocol_run.bench import base, repeats, started


def studied(scenario, **model):
    runs = Runs(scenario, FaultModel(**model), 0)
    assert not any(run.error for run in runs.study())
    return runs


def kinds_of_step(run):
    return {kind for kind, *_ in run.kernel.taken}


@pytest.mark.parametrize(
    ("protocol", "phases", "gossip_kinds"),
    [(qbft.QBFT, 3, {"Request", "Status"}), (basic_hotstuff.BasicHotStuff, 6, {"Status"})],
)
def test_a_healthy_run_shows_the_depth_and_the_gossip_of_a_protocol(protocol, phases, gossip_kinds):
    profile = studied(base(protocol))._profile
    assert (profile.phases, profile.gossip_kinds, profile.first_proposer) == (
        phases,
        gossip_kinds,
        "n2",
    )


def after_first_decision(kernel):
    """A search that has run until the first decision."""
    profile = ProtocolProfile()
    profile.gossip_kinds = frozenset({"Request", "Status"})
    search = SharedParts(Driver(kernel, profile), Choices(Stream(0, "test")))
    ActivePartition(search, PartitionOptions()).run(100, max_rounds=1)
    assert search.goal.first_decider is not None
    return search


def test_a_run_is_over_once_a_second_node_has_repeated_the_first_decision():
    with started(qbft.QBFT) as kernel:
        search = after_first_decision(kernel)
        assert not search.goal.is_over
        search.driver.queue = list(search.driver.held_back)
        ActivePartition(search, PartitionOptions()).run(100, max_rounds=1)
        assert search.goal.is_over
        assert sum(node.decided for node in kernel.honest) == 2


def test_a_vote_for_an_id_supports_the_value_of_the_proposal_that_caused_it():
    with started(basic_hotstuff.BasicHotStuff) as kernel:
        driver = after_first_decision(kernel).driver
        values = {message.kind: driver.values_of(message) for message in kernel.sent}
        decided = driver.tracker.of_token(kernel.log[1])
        assert (values["Prepare"], values["Vote"], values["Status"]) == (decided, decided, 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("flawed", "step", "first"),
    [
        (basic_hotstuff.ParentNotChecked, spec.Lie, 188),
        (basic_hotstuff.VotesNotStored, spec.Reboot, 49),
        (qbft.RepeatedSeals, spec.Lie, 11),
        (paxos.PromiseNotStored, spec.Reboot, 0),
        (simplex.FinalizesAfterTimeout, spec.Timer, 0),
    ],
)
def test_a_directed_run_finds_a_fork_that_repeats_from_its_file(flawed, step, first):
    """One of 400 runs must fork. To save time, they begin near one that is known to."""
    numbers = (*range(first, 400), *range(first))
    runs = studied(base(flawed), sizes=(3 if flawed.fault_model == "crash" else 4,))
    fork = next(run for run in map(runs.directed, numbers) if run.kernel.judge.has_failed)
    assert step in kinds_of_step(fork)
    assert repeats(fork)


@pytest.mark.slow
def test_trials_leave_no_mark_and_a_correct_protocol_raises_no_alarm():
    runs = studied(base(simplex.Simplex))
    for run in map(runs.directed, range(sized(8, 2000))):
        assert not run.error
        assert not run.kernel.judge.has_failed
        assert repeats(run)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kinds", "expected"),
    [(("isolate",), set()), (("isolate", "restart"), {spec.Reboot})],
)
def test_kinds_restrict_the_moves_of_directed_runs(kinds, expected):
    runs = studied(base(paxos.PromiseNotStored), kinds=kinds, sizes=(3,))
    taken = set().union(*(kinds_of_step(runs.directed(number)) for number in range(30)))
    assert taken & {spec.Reboot, spec.SlowDisk, spec.Lie} == expected


class Uncopyable(paxos.Paxos):
    def on_boot(self, records):
        self.rank = lambda vote: vote.ballot
        super().on_boot(records)


def test_a_node_that_cannot_be_copied_gets_directed_runs_without_trials():
    runs = studied(base(Uncopyable), sizes=(3,))
    run = runs.directed(1)
    assert (run.error, run.kernel.trial_events, len(run.kernel.log)) == (None, 0, 1)
    assert not runs._profile.allows_trials


@pytest.mark.parametrize(
    ("protocol", "kinds", "shares"),
    [
        (qbft.QBFT, (), (5, 5)),
        (paxos.Paxos, (), (5, 5)),
        (Uncopyable, (), (6, 4)),
        (paxos.Paxos, ("restart",), (10, 0)),
    ],
)
def test_a_seed_divides_its_events_between_blind_and_directed_runs(protocol, kinds, shares):
    runs = Runs(base(protocol), FaultModel(kinds=kinds, sizes=(4,)), 0)
    run_of_1000_events = Mock(kernel=Mock(work=700 - SETUP_EVENTS, trial_events=300))
    runs.blind = Mock(return_value=run_of_1000_events)
    runs.directed = Mock(return_value=run_of_1000_events)
    list(runs.within(10_000))
    assert (runs.blind.call_count, runs.directed.call_count) == shares


@pytest.mark.slow
@commands.temporary_permissions()
def test_the_goal_keeps_a_decision_secret_behind_the_pipe():
    command = shlex.join([sys.executable, "-S", tendermint.__file__])
    runs = studied(load("explore-protocol", [commands.setting(command)]), sizes=(4,))
    kernels = [runs.directed(number).kernel for number in range(10)]
    knowing = [sum(node.decided == len(k.log) > 0 for node in k.honest) for k in kernels]
    # Some runs hide the decision to their end, and the others end as soon as it spreads.
    assert {1, 2} == set(knowing) - {0}

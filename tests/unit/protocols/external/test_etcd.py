"""etcd's raft behind the pipe; skipped without Go."""

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.users_protocols.external import commands, setting
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.cases import sized
from tests.etcd import adapter, needs_etcd

pytestmark = [pytest.mark.slow, needs_etcd]

FORGOTTEN_VOTE = str(Path(__file__).with_name("send-before-sync.toml"))


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def with_etcd(name: str, *options: str) -> Scenario:
    return load(name, [setting(shlex.join([str(adapter()), *options]))])


@pytest.mark.parametrize("name", ["quick", FORGOTTEN_VOTE], ids=["quick", "forgotten-vote"])
def test_etcd_passes_all_checks(name: str) -> None:
    outcome = run_scenario(with_etcd(name))
    assert (outcome.found, outcome.undecided) == ((), False)
    assert outcome.height >= 2


def test_etcd_passes_all_checks_including_liveness_under_random_faults() -> None:
    base = with_etcd("explore-protocol")
    for seed in range(sized(3, 8)):
        outcome = run_scenario(drawn(base, "swarm", model_of(base), seed))
        assert (outcome.found, outcome.undecided) == ((), False), seed


def test_vote_sent_before_its_sync_violates_agreement() -> None:
    outcome = run_scenario(with_etcd(FORGOTTEN_VOTE, "-send-before-sync"))
    assert "agreement" in {found.check for found in outcome.found}

"""Each known or unseen bug is real: one schedule forks it, and not its correct class."""

import copy

import pytest

from tests import known_bugs, unseen
from tests.known_bugs import name_of
from tests.unit.known_bugs import (
    basic_hotstuff_forks,
    paxos_forks,
    pbft_forks,
    qbft_forks,
    simplex_forks,
    tendermint_forks,
    vr_forks,
)
from tests.unit.unseen import algorand_forks, rabia_forks, raft_forks

FLAWED = (*known_bugs.FLAWED, *unseen.FLAWED)
MODULES = (
    qbft_forks,
    simplex_forks,
    vr_forks,
    paxos_forks,
    pbft_forks,
    basic_hotstuff_forks,
    tendermint_forks,
    algorand_forks,
    raft_forks,
    rabia_forks,
)
FORKS = {flawed: fork for module in MODULES for flawed, fork in module.FORKS.items()}
LATER = "d" * 16


@pytest.mark.parametrize("flawed", FLAWED, ids=name_of)
def test_a_flawed_class_forks_under_its_schedule(flawed):
    assert FORKS[flawed](flawed).forked()


@pytest.mark.slow
@pytest.mark.parametrize("flawed", FLAWED, ids=name_of)
def test_the_correct_class_agrees_under_the_same_schedule_and_recovers(flawed):
    net = FORKS[flawed](flawed.__base__)
    assert not net.forked()
    net.restart(net.everyone)
    net.heal()
    net.submit(net.everyone, LATER)
    net.heal()
    ledgers = copy.deepcopy(net.honest())
    assert all(ledger == ledgers[0] for ledger in ledgers)
    assert LATER in [token for token, _ in ledgers[0]]
    net.heal(3)
    assert net.honest() == ledgers  # an idle network decides nothing more

"""A Hypothesis state machine chooses the operations on a cluster. The manual links to this file."""

import pytest
from hypothesis import Phase, settings
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test
from hypothesis.strategies import permutations, sampled_from

from chainsim.testing import CheckFailed, cluster
from tests.cases import sized

pytestmark = pytest.mark.slow


class SplitNetwork(RuleBasedStateMachine):
    """Four validators in two halves, with a client in each."""

    def __init__(self, quorum):
        super().__init__()
        self.c = cluster(4, quorum=quorum)

    @initialize(nodes=permutations(["r0", "r1", "r2", "r3"]))
    def split(self, nodes):
        self.c.partition([*nodes[:2], "dealer-a"], [*nodes[2:], "dealer-b"])

    @rule()
    def heal(self):
        self.c.heal()

    @rule(client=sampled_from(["dealer-a", "dealer-b"]))
    def pay(self, client):
        self.c.submit("payment", client=client)
        self.c.run_for("2s")
        if self.c.final:  # Before the first block, the check would have nothing to judge.
            self.c.check("agreement")

    def teardown(self):
        # A small quorum also breaks other checks. Reading them keeps the search on forks.
        assert self.c.result().checks


def search(quorum):
    phases = sized([Phase.generate], [Phase.generate, Phase.shrink])
    limits = settings(deadline=None, stateful_step_count=5, phases=phases)
    run_state_machine_as_test(lambda: SplitNetwork(quorum), settings=limits)


def test_the_state_machine_finds_the_fork_of_a_small_quorum():
    with pytest.raises(CheckFailed, match="a fork of the ledger") as caught:
        search(quorum=2)
    steps = "\n".join(caught.value.__notes__)
    assert "pay(client='dealer-a')" in steps
    assert "pay(client='dealer-b')" in steps


@pytest.mark.acceptance
def test_the_state_machine_passes_with_a_safe_quorum():
    search(quorum=None)

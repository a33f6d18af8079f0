"""A ``check()`` in the middle of a test changes neither a later verdict nor its diagnosis."""

import pytest

from chainsim.testing import CheckFailed, cluster
from consensus.pbft.replica import Replica

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:.*held back or discarded")]


class IgnoresCheckpoints(Replica):
    DECLARATION = Replica.DECLARATION

    def _route(self, message):
        if message.TYPE != "checkpoint":
            super()._route(message)


def test_fault_without_effect_at_an_earlier_check_counts_once_it_has_one():
    kit = cluster(protocol="qbft", settings={"consensus.qbft.empty_block_interval": "2s"})
    kit.submit("a")
    kit.settle()
    kit.isolate("r1")
    kit.check("safety")  # no message has met the fault yet
    kit.run_for("120s")
    assert kit.check("liveness").ok


@pytest.mark.parametrize("checks_earlier", [False, True])
def test_diagnosis_reads_the_pools_as_they_are_after_an_earlier_check(checks_earlier):
    kit = cluster(protocol=IgnoresCheckpoints)
    for label in "abcdefgh":  # fills the window
        kit.submit(label)
        kit.settle()
    if checks_earlier:
        kit.check("safety")
    kit.submit("i")
    kit.run_for("20s")
    with pytest.raises(CheckFailed) as failure:
        kit.check("liveness")
    assert "had request" not in str(failure.value)

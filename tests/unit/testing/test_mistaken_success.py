"""A failure is false, and a variant that changes nothing is refused."""

import pytest

from chainsim.testing import WrongUse, cluster
from consensus.pbft.replica import Replica


class Misspelt(Replica):
    def count_vote(self, vote):
        return False


class Small(Replica):
    quorum = 2


def test_a_quorum_on_the_class_is_refused():
    with pytest.raises(WrongUse, match=r"nothing reads Small\.quorum"):
        cluster(protocol=Small)


def test_a_misspelt_hook_is_refused():
    with pytest.raises(WrongUse, match='did you mean "counts_vote"'):
        cluster(protocol=Misspelt)


def test_a_request_is_false_until_it_has_succeeded():
    c = cluster()
    sent = c.party("dealer-a").send.pay("1 PKR", to="dealer-b")
    refused = c.party("dealer-b").send.pay("9000000000000 PKR", to="dealer-a")
    assert not sent
    c.settle()
    assert sent
    assert refused.done
    assert not refused


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*quorum")
def test_a_forked_run_is_false():
    c = cluster(quorum=2)
    c.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    c.submit("a", client="dealer-a")
    c.submit("b", client="dealer-b")
    c.run_for("5s")
    assert not c.result()

"""A mixin's hook that is never called is refused, and a mixin that works is not."""

import pytest

from chainsim.testing import WrongUse, cluster
from consensus.pbft.replica import Replica
from consensus.raft.replica import Replica as Raft


class Typo:
    def count_vote(self, vote):
        return False


class Switches:
    def counts_vote(self, vote):
        return super().counts_vote(vote) and False


class Helpers:
    def __getattr__(self, name):
        raise AttributeError(name)

    def _counts_vote(self, vote):
        return True

    def counts_votes(self):
        return 0


class Misspelt(Typo, Replica):
    pass


class Hidden(Replica, Switches):
    pass


class Reordered(Switches, Replica):
    pass


class Helped(Helpers, Replica):
    pass


class Delegating(Replica, Switches):
    def counts_vote(self, vote):
        return Switches.counts_vote(self, vote)


class ForgetfulRaft(Raft):
    def restores_record(self, kind, record):
        return False


class OwnHelper(Replica):
    def count_vote(self, vote):
        return False

    def handle(self, event):
        self.count_vote(event)
        return super().handle(event)


class Calling(Typo, Replica):
    def handle(self, event):
        self.count_vote(event)
        return super().handle(event)


@pytest.mark.parametrize(
    ("variant", "advice"),
    [(Misspelt, 'did you mean "counts_vote"'), (Hidden, "list Switches before Replica")],
)
def test_a_hook_of_a_mixin_that_is_never_called_is_refused(variant, advice):
    with pytest.raises(WrongUse, match=advice):
        cluster(protocol=variant)


def test_a_hook_that_raft_lacks_is_refused():
    with pytest.raises(WrongUse, match="restores_record is never called"):
        cluster(protocol=ForgetfulRaft)


@pytest.mark.parametrize("variant", [Reordered, Helped, Delegating, Calling, OwnHelper])
def test_a_mixin_or_helper_that_works_is_accepted(variant):
    assert cluster(protocol=variant).scenario.consensus.protocol.endswith(variant.__name__)

"""A test reads and changes the shipped replicas by their public names."""

import pytest
from msgspec.structs import replace

from chainsim.testing import WrongUse, cluster
from chainsim.testing.trio_tests.network import make_network
from consensus.pbft.replica import Replica
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft


class OtherVotes(Replica):
    def before_signing(self, message):
        if message.TYPE == "prepare" and message.sender == "r3":
            return replace(message, digest=b"x" * 32)
        return message


class OwnLog(Replica):
    def __init__(self, environment):
        super().__init__(environment)
        self.log = ["mine"]


def test_the_leader_follows_a_view_change() -> None:
    c = cluster()
    c.crash(c.leader)
    c.submit("a")
    c.settle()
    assert c.leader == c.primary == "r1"


def test_the_log_leaves_out_a_vote_that_the_hook_gave_another_digest() -> None:
    c = cluster(protocol=OtherVotes)
    c.drop("commit", to="r1")
    c.submit("a")
    c.run_for("150ms")
    digest = c.chain("r0")[0].batch.digest
    assert c.replica("r1").log == {1: (0, "prepared", digest, ("r1", "r2"), ("r1",))}


def test_the_log_begins_above_the_stable_checkpoint() -> None:
    c = cluster(settings={"consensus.checkpoint_interval": 2})
    for label in "abc":
        c.submit(label)
        c.settle()
    assert (c.replica("r1").stable, list(c.replica("r1").log)) == (2, [3])


def test_a_subclass_can_keep_its_own_attribute_called_log() -> None:
    assert cluster(protocol=OwnLog).replica("r0").log == ["mine"]


@pytest.mark.parametrize(("name", "replica"), [("pbft", Replica), ("qbft", Qbft), ("raft", Raft)])
def test_a_hook_that_returns_no_message_is_an_error(name, replica, monkeypatch) -> None:
    monkeypatch.setattr(replica, "before_signing", lambda *_: None)
    with pytest.raises(TypeError, match="before_signing must return"):
        cluster(protocol=name).run_for("2s")


@pytest.mark.parametrize("field", ["to", "where"])
def test_a_function_in_another_field_is_refused_with_the_alternatives(field: str) -> None:
    with pytest.raises(WrongUse, match=r"from_, to, view.*chainsim\.Attack"):
        cluster().drop(**{field: lambda _message: True})


@pytest.mark.parametrize("create", [cluster, make_network])
def test_an_unknown_argument_names_settings(create) -> None:
    with pytest.raises(TypeError, match=r'(?s)unknown argument "window".*settings=\{'):
        create(window=16)

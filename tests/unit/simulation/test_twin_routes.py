"""The routing of messages between the two copies of a validator, its twins, and their peers."""

from types import SimpleNamespace

from chainsim.simulation.twin_routes import (
    ROUND_US,
    RandomSplit,
    SplitByView,
    addressees,
    receivers,
)
from consensus.effects import Broadcast, Send
from consensus.messages import Checkpoint, Prepare
from consensus.types import original_of
from scenarios.support.rng import Stream

OTHERS = ("v1", "v2", "v3")
FIRST, SECOND = BOTH = ("v0", "v0'")


def host(name):
    return SimpleNamespace(id=name, kind="validator", signs_as=original_of(name))


def vote(view, sender="v0"):
    return Prepare(b"chain", 0, sender, view, 7, b"d" * 32)


def by_view(*groups):
    return {"v0": SplitByView("v0", OTHERS, groups)}


def hearers(splits, message, now_us=0):
    return receivers(splits, now_us, host(message.sender), ("v0",), message)


def test_a_message_reaches_the_copies_in_the_groups_of_its_view():
    splits = by_view(("v1",), ("v2", "v3"), ("v2",), ("v1", "v2"))
    assert [hearers(splits, vote(0, peer)) for peer in OTHERS] == [(FIRST,), (SECOND,), (SECOND,)]
    for view in (1, 9):  # the last pair is for all later views
        assert [hearers(splits, vote(view, peer)) for peer in OTHERS] == [(SECOND,), BOTH, ()]


def test_a_message_without_a_view_counts_for_the_highest_view_so_far():
    splits = by_view(("v1",), ("v2",), ("v2",), ("v1",))
    checkpoint = Checkpoint(b"chain", 0, "v1", 4, b"d" * 32)
    assert hearers(splits, checkpoint) == (FIRST,)
    hearers(splits, vote(1, "v2"))
    assert hearers(splits, vote(0, "v1")) == (FIRST,)  # a late vote doesn't lower the view
    assert hearers(splits, checkpoint) == (SECOND,)


def test_a_copy_sends_only_to_its_group_for_the_messages_view():
    splits = by_view(("v1",), ("v2", "v3"), ("v2",), ("v1",))
    assert addressees(splits, 0, host(FIRST), Broadcast(OTHERS, vote(0))) == ("v1",)
    assert addressees(splits, 0, host(SECOND), Broadcast(OTHERS, vote(0))) == ("v2", "v3")
    assert addressees(splits, 0, host(FIRST), Broadcast(OTHERS, vote(1))) == ("v2",)
    assert addressees(splits, 0, host(FIRST), Send("v3", vote(1))) == ()
    assert addressees(splits, 0, host(FIRST), Send("observer", vote(1))) == ("observer",)


def test_a_random_split_holds_for_a_round_and_gives_each_peer_one_copy():
    splits = {"v0": RandomSplit("v0", OTHERS, Stream(1, "split"))}
    seen = set()
    for start_us in range(0, 20 * ROUND_US, ROUND_US):
        copies = hearers(splits, vote(0, "v1"), start_us)
        assert hearers(splits, vote(0, "v1"), start_us + ROUND_US - 1) == copies
        seen.add(copies)
    assert seen == {(FIRST,), (SECOND,)}

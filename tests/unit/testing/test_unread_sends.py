"""A message of ``Cluster.send`` must be accepted, unless the test reads what became of it."""

import pytest

from chainsim.testing import WrongUse, cluster
from chainsim.testing.false_passes import used_clusters

pytestmark = pytest.mark.slow

FORGED = {"signature": b"seal"}


def idle(c):
    """The oversights with which the test would end. This test doesn't fail for them."""
    oversights = c._review().idle
    used_clusters.forget(c)
    return oversights


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(
    ("fields", "reason"),
    [({"chain": bytes(32)}, "wrong-chain"), ({"view": 1}, "future-view"), ({}, "old-height")],
)
def test_an_unaccepted_message_is_an_oversight_until_its_outcome_is_read(protocol, fields, reason):
    c = cluster(protocol=protocol)
    for label in "abcd":
        c.submit(label)
        c.settle()
    c.run_for("100ms")
    row = c.send("commit", from_="r3", to="r1", height=5 if fields else 1, **fields)
    assert (row.to, row.message.sender) == ("r1", "r3")  # these say nothing of the outcome
    (oversight,) = idle(c)
    assert oversight.place.file == __file__
    assert reason in oversight.text
    assert row.reason == reason
    assert idle(c) == []


def test_each_receivers_row_must_be_read():
    c = cluster()
    first, _ = c.send("commit", from_="outsider", to=["r1", "r2"])
    assert first.outcome == "refused"
    assert [oversight.text.split()[0] for oversight in idle(c)] == ["r2"]


def test_a_kept_message_that_is_accepted_later_need_not_be_read():
    c = cluster()
    c.send("prepare", from_="r3", to="r1")
    assert idle(c)
    c.send("pre-prepare", from_="r0", to="r1")
    assert idle(c) == []


def test_reading_the_outcome_in_messages_counts_even_after_a_replay():
    c = cluster(messages=True)
    c.send("commit", from_="outsider", to="r1")
    (row,) = (row for row in c.messages if row.from_ == "outsider")
    assert idle(c)
    c._stepper.rebuild()
    assert idle(c)
    assert row.reason == "not-a-member"
    assert idle(c) == []


def test_a_flood_of_optional_junk_passes():
    c = cluster()
    c.submit("a")
    for height in range(1, 20):
        c.send("commit", from_="r3", to=["r0", "r1"], height=height, optional=True, **FORGED)
    c.check()
    assert c.final == ("a",)


def test_outside_pytest_the_check_raises(monkeypatch):
    monkeypatch.setattr(used_clusters, "_test", None)
    c = cluster()
    c.send("commit", from_="outsider", to="r1")
    with pytest.raises(WrongUse, match="optional=True"):
        c.check()

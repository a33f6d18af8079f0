"""The message of ``Cluster.send`` in a saved scenario: under other seeds, shrunk, and edited."""

import cProfile
import pstats

import pytest
from msgspec.structs import replace

from chainsim.explore.shrink.shrinker import shrink
from chainsim.testing import cluster
from consensus.qbft.replica import Replica as Qbft

pytestmark = pytest.mark.slow


class Gullible(Qbft):
    DECLARATION = Qbft.DECLARATION

    def accepts_certificate(self, kind, votes, is_valid):
        return True


def unjustified_proposal(protocol):
    """The scenario of a test in which r1 proposes for round 1, with only its own round change."""
    c = cluster(protocol=protocol)
    c.hold("commit")
    c.submit("a")
    c.run_for("200ms")
    c.send("commit", from_="outsider", to="r2", optional=True)
    c.send("round-change", from_="r1", to="r3")
    c.send("proposal", from_="r1", to="r2", round=1, optional=True)
    is_safe = all(check.ok for check in c.result().checks if check.name == "valid-proposals")
    assert is_safe == (protocol is not Gullible)
    return c.scenario


def played(scenario):
    c = cluster(scenario=scenario, messages=True)
    c.run_for(scenario.duration)
    return c


def test_a_saved_file_has_the_digest_of_the_test(tmp_path):
    c = cluster()
    c.submit("a")
    c.settle()
    c.send("view-change", from_="r3", to=["r1", "r2"])
    c.save(tmp_path / "saved.toml")
    again = cluster(scenario=tmp_path / "saved.toml")
    again.run_for(c.now_us)
    assert again.digest == c.digest


def test_a_saved_message_is_valid_under_another_seed():
    c = played(replace(unjustified_proposal("qbft"), seed=5))
    crafted = [row for row in c.messages if (row.from_, row.view) == ("r1", 1)]
    assert [row.reason for row in crafted] == ["accepted", "too-few-changes"]


def test_a_find_shrinks_to_its_one_message():
    small = shrink(unjustified_proposal(Gullible), "valid-proposals", max_events=5_000)
    assert [fault.to for fault in small.scenario.faults if fault.kind == "send-message"] == [
        ("r2",)
    ]


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"at": 5}, "needs the proposal of r0, epoch 0, view 0, sequence 1, which had not been"),
        ({"signers": ()}, "r1 must sign its message"),
        ({"message": '{"type": "commit", "sender": "r1"}'}, "no node could decode this commit"),
    ],
)
def test_a_message_that_cannot_be_made_is_reported_and_never_forged(changes, reason):
    scenario = unjustified_proposal("qbft")
    faults = scenario.faults[0], replace(scenario.faults[-1], **changes)
    c = played(replace(scenario, faults=faults))
    assert reason in c.result().faults[-1].no_effect
    assert not [row for row in c.messages if row.view == 1]


def test_the_calls_of_a_send_do_not_grow_with_earlier_ones():
    c = cluster()

    def calls_of_sends(count):
        with cProfile.Profile() as profile:
            for _ in range(count):
                assert c.send("prepare", from_="r2", to="r1").outcome in ("kept", "ignored")
        return pstats.Stats(profile).total_calls

    calls_of_sends(5)
    first = calls_of_sends(10)
    calls_of_sends(100)
    assert calls_of_sends(10) < 1.02 * first

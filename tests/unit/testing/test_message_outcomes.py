"""The rows of ``Cluster.messages`` say what receivers did, and a variant sees each message."""

import pytest
from msgspec.structs import replace

from chainsim import ScenarioWarning
from chainsim.testing import Cluster, MessageRow, WrongUse, cluster
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft

pytestmark = pytest.mark.slow


def rows(c: Cluster, type_: str, to: str) -> list[MessageRow]:
    return [row for row in c.messages if (row.type, row.to) == (type_, to)]


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_each_message_that_a_validator_handles_has_an_outcome_and_the_digest_stays(protocol):
    def play(*, messages: bool) -> Cluster:
        c = cluster(protocol=protocol, messages=messages, settings={"network.loss": 0.02})
        with c.crash("r0"):
            c.submit(*"abc")
            c.run_for("2s")
        c.run_for("1s")
        return c

    c = play(messages=True)
    assert c.digest == play(messages=False).digest
    handled = [row for row in c.messages if row.handled_us is not None]
    assert {row.to in c.nodes for row in handled if row.outcome == "unknown"} == {False}
    assert all(row.at_us < row.handled_us for row in handled)
    assert {row.reason for row in c.messages if row.fate == "dropped"} == {"not-handled"}


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_kept_vote_is_accepted_once_its_proposal_arrives(protocol):
    c = cluster(protocol=protocol, messages=True)
    with c.hold("pre-prepare", to="r3"):
        c.submit("a")
        c.run_until("prepared", node="r1")
        c.run_for("5ms")
        kept = rows(c, "prepare", "r3")[0]
    c.run_until("prepared", node="r3")
    later = rows(c, "prepare", "r3")[0]
    assert (kept.outcome, kept.reason) == ("kept", "awaits-proposal")
    assert (later.outcome, later.kept_for) == ("accepted", "awaits-proposal")
    assert later.handled_us > kept.handled_us


def test_a_links_duplicate_does_not_hide_that_the_message_was_accepted():
    c = cluster(messages=True)
    c.mangle("commit", duplicate=1)
    c.submit("a")
    c.settle()
    c.run_for("50ms")
    assert {row.reason for row in rows(c, "commit", "r1")} == {"accepted"}


class DropsRequests:
    def before_handling(self, message):
        return None if message.TYPE == "request" else message


class SpoilsSignatures:
    def before_handling(self, message):
        return replace(message, signature=b"x" * 64) if message.sender == "r3" else message


class PbftDrops(DropsRequests, Pbft): ...


class QbftDrops(DropsRequests, Qbft): ...


class RaftDrops(DropsRequests, Raft): ...


class PbftSpoils(SpoilsSignatures, Pbft): ...


class RaftSpoils(SpoilsSignatures, Raft): ...


@pytest.mark.parametrize("variant", [PbftDrops, QbftDrops, RaftDrops])
def test_the_hook_drops_a_message(variant):
    c = cluster(protocol=variant, messages=True)
    c.submit("a")
    c.run_for("300ms")
    assert {row.reason for row in rows(c, "request", "r0")} == {"dropped-by-hook"}
    assert not c.final


@pytest.mark.parametrize("variant", [PbftSpoils, RaftSpoils])
def test_the_hooks_copy_is_authenticated_in_place_of_the_message(variant):
    c = cluster(protocol=variant, messages=True)
    c.submit("a")
    c.run_for("500ms")
    spoilt = [row for row in c.messages if (row.from_, row.to) == ("r3", "r0") and row.handled_us]
    assert {row.reason for row in spoilt} == {"bad-signature"}


class Counts(Qbft):
    def __init__(self, environment):
        super().__init__(environment)
        self.proposals = []

    def before_handling(self, message):
        if message.TYPE == "proposal":
            self.proposals.append(message.sequence)
        return message


def test_the_hook_gets_an_early_message_again():
    c = cluster(protocol=Counts, messages=True)
    with c.hold("commit", to="r3", sequence=1):
        c.submit("a")
        c.run_until("final")
        c.submit("b")
        c.run_until("final")
    c.run_until("executed", node="r3", sequence=2)
    assert c.replica("r3").proposals == [1, 2, 2]
    early = rows(c, "proposal", "r3")[1]
    assert (early.outcome, early.kept_for) == ("accepted", "future-height")


class DropsStatus(Pbft):
    DECLARATION = Pbft.DECLARATION

    def before_handling(self, message):
        return None if message.TYPE == "status" else message


def test_the_check_judges_what_the_hook_drops_as_an_omission():
    c = cluster(protocol=DropsStatus)
    c.submit("a")
    c.run_for("5s")
    with pytest.warns(ScenarioWarning, match="discarded a STATUS"):
        c.check()


class Misspelt(Raft):
    def before_handle(self, message):
        return message


def test_a_misspelt_hook_is_refused():
    with pytest.raises(WrongUse, match="before_handling"):
        cluster(protocol=Misspelt)


def test_another_protocol_has_unknown_outcomes():
    c = cluster(protocol="chainsim.examples.one_leader:OneLeader", messages=True)
    c.submit("a")
    c.settle()
    assert {row.reason for row in c.messages if row.handled_us} == {"unreported"}

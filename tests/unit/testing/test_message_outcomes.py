"""The rows of ``Cluster.messages`` say what receivers did, and a variant sees each message."""

import pytest
from msgspec.structs import replace

from chainsim import ScenarioWarning
from chainsim.testing import Cluster, MessageRow, WrongUse, cluster
from consensus.outcomes import Reason
from consensus.parameters import DEFAULT_LIMITS
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from consensus.raft.replica import Replica as Raft
from scenarios.syntax.descriptions import descriptions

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


def decide(c: Cluster, blocks: int) -> None:
    for _ in range(blocks):
        c.submit(f"at {c.now_us}")
        c.settle()


def latest(c: Cluster, sent: MessageRow) -> MessageRow:
    return next(row for row in c.messages if (row.at_us, row.message) == (sent.at_us, sent.message))


@pytest.mark.parametrize("kind", ["proposal", "prepare", "commit", "round-change"])
def test_each_message_for_a_height_that_qbft_has_decided_is_old(kind):
    c = cluster(protocol="qbft")
    decide(c, 1)
    c.run_for("50ms")
    for fields in {}, {"round": 3}, {"signature": b"x"}:
        assert c.send(kind, from_="r0", to="r1", height=1, **fields).reason == "old-height"


def test_the_description_of_the_window_has_its_true_limits():
    ahead = DEFAULT_LIMITS.heights_ahead
    assert f"({ahead})" in descriptions(Reason)["OUTSIDE_WINDOW"]
    for protocol in "pbft", "qbft":
        c = cluster(protocol=protocol)
        last = 1 + ahead if protocol == "qbft" else 2 * c.scenario.consensus.window
        sent = [c.send("commit", from_="r3", to="r0", height=n) for n in (last, last + 1)]
        assert [row.reason for row in sent] == ["future-height", "outside-window"]


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_kept_message_is_discarded_when_its_receiver_crashes(protocol):
    c = cluster(protocol=protocol, messages=True)
    sent = c.send("commit", from_="r3", to="r0", view=2)
    c.run_for("50ms")
    assert latest(c, sent).outcome == "kept"
    c.restart("r0")
    row = latest(c, sent)
    assert (row.outcome, row.reason) == ("discarded", "receiver-stopped")
    assert row.kept_for == "future-view"


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_vote_without_a_proposal_is_discarded_with_its_view(protocol):
    c = cluster(protocol=protocol, messages=True)
    c.drop("pre-prepare", view=0)
    c.submit("a")
    sent = c.send("commit", from_="r3", to="r2")
    c.run_until("final")
    assert (sent.reason, latest(c, sent).reason) == ("awaits-proposal", "view-passed")


def test_a_qbft_vote_of_a_round_that_never_came_is_discarded_with_its_height():
    c = cluster(protocol="qbft", messages=True)
    sent = c.send("commit", from_="r3", to="r0", height=2, round=10)
    decide(c, 1)
    assert latest(c, sent).outcome == "kept"
    decide(c, 1)
    assert latest(c, sent).reason == "height-passed"


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_checkpoint_is_kept_at_any_height_until_its_sender_has_a_higher_one(protocol):
    c = cluster(protocol=protocol, messages=True)
    sent = [
        c.send("checkpoint", from_="r3", to="r0", height=height, digest=bytes(32))
        for height in (1_000, 2_000)
    ]
    assert [row.reason for row in sent] == ["future-height", "future-height"]
    assert [latest(c, row).reason for row in sent] == ["evicted", "future-height"]


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_full_buffer_refuses_only_new_messages_of_its_sender(protocol):
    c = cluster(protocol=protocol)
    for view in range(1, 100):
        last = c.send("commit", from_="r3", to="r0", view=view)
        if last.outcome != "kept":
            break
    assert last.reason == "buffer-full"
    assert c.send("commit", from_="r3", to="r0", view=1).reason == "duplicate"
    assert c.send("commit", from_="r3", to="r0", view=1, digest=b"y" * 32).reason == "conflicting"
    assert c.send("commit", from_="r2", to="r0", view=last.view).reason == "future-view"


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_kept_vote_is_discarded_with_its_epoch(protocol):
    c = cluster(5, protocol=protocol, messages=True)
    c.fault("remove-validator", node="r4")
    c.run_until("executed", node="r0", sequence=7)
    sent = c.send("commit", from_="r3", to="r0", view=7, height=9)  # the epoch ends at height 8
    c.run_until(lambda c: "r4" not in c.members)
    c.run_for("100ms")
    assert (sent.outcome, latest(c, sent).reason) == ("kept", "epoch-passed")


def test_a_qbft_block_with_the_time_of_its_parent_is_too_soon():
    c = cluster(protocol="qbft", messages=True, settings={"consensus.qbft.max_clock_lead": "1s"})
    decide(c, 1)
    parent = rows(c, "proposal", "r3")[0].message.batch
    block = replace(parent, requests=(), proposer=c.leader)
    assert c.send("proposal", from_=c.leader, to="r3", batch=block).reason == "too-soon"
    assert c.send("proposal", from_=c.leader, to="r3").reason == "accepted"


def test_a_corrupted_message_has_a_bad_signature_but_is_no_forgery():
    c = cluster(messages=True)
    c.mangle("commit", from_="r2", corrupt="signature")
    decide(c, 1)
    assert "bad-signature" in [row.reason for row in c.messages]
    assert c.rejected == {}
    c.send("commit", from_="r2", to="r1", height=2, signature=b"x" * 64, optional=True)
    assert c.rejected == {"bad-signature": 1}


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

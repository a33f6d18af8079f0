"""Rules 7, 15 and 16: what was lost is sent again, and decided blocks prove themselves."""

import msgspec
import pytest

from consensus.messages import CertifiedBatch, Message, signed
from consensus.qbft.messages import Commit, Seals
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import SECOND, TYPES, Bench

LOST = [(kind, name) for kind in TYPES[:3] for name in ("r1", "r3")]


@pytest.mark.parametrize(("kind", "name"), LOST)
def test_rule_16_replica_that_lost_one_message_type_catches_up_without_a_round_change(
    kind: str, name: str
) -> None:
    bench = Bench(4)
    bench.rule = lambda _from, to, message: to != name or kind != message.TYPE
    bench.submit(1)
    bench.settle()
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(5 * SECOND)
    assert len({tuple(host.history) for host in bench.hosts.values()}) == 1
    assert bench[name].blocks
    assert not bench.sent["round-change"]


@pytest.mark.parametrize("kind", TYPES)
def test_rule_16_block_is_decided_although_each_first_message_of_a_type_is_lost(kind: str) -> None:
    """The first message of each sender to each receiver is lost."""
    bench = Bench(4)
    seen: set[tuple[str, str]] = set()

    def rule(source: str, to: str, message: Message) -> bool:
        if kind == "round-change" and message.TYPE == "proposal" and source == "r0":
            return False  # without a first proposal there is a round change
        if kind != message.TYPE or (source, to) in seen:
            return True
        seen.add((source, to))
        return False

    bench.rule = rule
    bench.submit(1)
    bench.run_for(20 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {1}
    assert seen


def test_rule_07_certified_blocks_advance_a_lagging_replicas_height_and_proposer() -> None:
    bench = Bench(4)
    bench.rule = lambda _from, to, _message: to != "r3"
    bench.decide(1, 2)
    host = bench["r3"]
    for block in reversed(bench["r0"].blocks):
        message = CertifiedBatch(CHAIN, 0, "r0", block.sequence, block.batch, block.certificate)
        host.receive(signed(message, bench.signers["r0"]))
    assert host.history == bench["r0"].history
    assert host.replica.core.leader == bench["r0"].replica.core.leader == "r2"


def test_rule_06_block_is_accepted_only_with_a_quorum_of_commits_from_the_same_round() -> None:
    bench = Bench(4)
    host, block = bench["r3"], bench.block(1)

    def shown(*seals: Commit) -> None:
        proof = Seals(0, 0, 1, block.digest, seals)
        message = CertifiedBatch(CHAIN, 0, "r0", 1, block, proof)
        host.receive(signed(message, bench.signers["r0"]))

    votes = [bench.vote(Commit, name, block) for name in ("r0", "r1", "r2")]
    shown(*votes[:2])
    shown(votes[0], votes[0], votes[1])
    shown(*votes[:2], bench.vote(Commit, "r2", block, 1))
    shown(*votes[:2], msgspec.structs.replace(votes[2], signature=b"x" * 64))
    assert not host.blocks
    shown(*votes)
    assert len(host.blocks) == 1


def test_rule_15_a_certificate_that_contradicts_what_was_decided_stops_a_replica() -> None:
    bench = Bench(4)
    bench.decide(1)
    host, other = bench["r3"], bench.block(2)
    seals = tuple(bench.vote(Commit, name, other) for name in ("r0", "r1", "r2"))
    message = CertifiedBatch(CHAIN, 0, "r0", 1, other, Seals(0, 0, 1, other.digest, seals))
    host.receive(signed(message, bench.signers["r0"]))
    assert "contradicts" in host.replica.halted
    decided = {vote.sender for vote in host.blocks[0].certificate.commits}
    assert {report.culprit for report in host.reports} == decided & {"r0", "r1", "r2"}
    assert {report.kind for report in host.reports} == {"conflicting-commit"}


def in_round_one_without_its_proposal() -> Bench:
    """The proposer of round 0 is down, and r3 has lost the proposal of round 1."""
    bench = Bench(4, request_timeout_us=8 * SECOND)
    bench.crash("r0")
    bench.rule = lambda _from, to, message: (to, message.TYPE) != ("r3", "proposal")
    bench.submit(1)
    bench.run_for(9 * SECOND)
    assert (bench["r3"].replica.view, bench["r3"].blocks) == (1, [])
    return bench


def test_rule_16_lost_proposal_of_a_later_round_is_resent_within_that_round() -> None:
    bench = in_round_one_without_its_proposal()
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(3 * SECOND)
    assert [block.certificate.view for block in bench["r3"].blocks] == [1]


def test_rule_16_round_changes_that_a_peer_has_received_are_not_resent() -> None:
    bench = in_round_one_without_its_proposal()
    bench.sent.clear()
    bench.run_for(3 * SECOND)
    assert bench.sent["status"]
    assert not bench.sent["round-change"]

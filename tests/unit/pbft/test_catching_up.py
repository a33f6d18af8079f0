"""Rules 17 and 22: catching up ends while the chain grows, and a source's memory stays bounded."""

from collections import Counter

import pytest

from consensus.checkpoint_state import CheckpointState
from consensus.common.catch_up import SILENCE, STATUS
from consensus.common.leases import LEASE_INTERVALS
from consensus.common.membership import LATER_EPOCHS
from consensus.common.sources import FIRST_DEPTH
from consensus.encoding import encode
from consensus.events import TimerFired
from consensus.messages import (
    CertifiedBatch,
    Checkpoint,
    FetchState,
    Message,
    State,
    Status,
    signed,
)
from consensus.parameters import Limits
from nodes.chain import weight_of
from tests.unit.pbft.bench import Bench
from tests.unit.pbft.transfer_bench import SECOND, TransferBench


def fetching(**limits: int) -> TransferBench:
    """r3 has the header of the state at 20, and the rest of that state is withheld."""
    bench = TransferBench(limits=Limits(blocks_kept=1, snapshots_kept=4, **limits))
    bench.without("r3")
    bench.blocks(1, 20)
    bench.rule = lambda _from, _to, m: not (isinstance(m, State) and m.path == "state/")
    while not bench["r3"].replica.fetching:
        bench.run_for(SECOND // 2)
    return bench


def ask(bench: TransferBench, sequence: int, path: str) -> None:
    question = FetchState(bench.genesis.hash, 0, "r3", sequence, path)
    bench["r0"].receive(signed(question, bench.signers["r3"]))


@pytest.mark.slow
def test_rule_22_state_transfer_finishes_as_the_chain_grows_and_sends_each_block_once() -> None:
    bench = fetching()
    bench.without("r3")
    bench.blocks(21, 60)
    blocks: Counter[int] = Counter()

    def count(_from: str, _to: str, message: Message) -> bool:
        if isinstance(message, CertifiedBatch):
            blocks[message.sequence] += 1
        return True

    bench.rule = count
    bench.run_for(4 * SECOND)
    assert [it.header.height for it in bench["r3"].installed] == [20]
    assert bench["r3"].roots == bench["r0"].roots
    assert blocks == dict.fromkeys(range(21, 61), 1)


@pytest.mark.slow
def test_rule_22_later_state_is_fetched_if_the_sources_have_dropped_the_blocks() -> None:
    bench = fetching(backlog_kept=1)
    bench.without("r3")
    bench.blocks(21, 60)
    bench.heal()
    bench.run_for(12 * SECOND)
    assert [it.header.height for it in bench["r3"].installed] == [20, 60]


@pytest.mark.slow
def test_rule_22_replica_catches_up_from_peers_of_an_older_release_that_serve_only_states() -> None:
    bench = fetching()
    bench.without("r3")
    bench.blocks(21, 60)
    bench.rule = lambda _from, _to, m: not getattr(m, "path", "").startswith(("block/", "tip"))
    bench.run_for(12 * SECOND)
    assert bench["r3"].roots == bench["r0"].roots


@pytest.mark.slow
def test_rule_32_byzantine_fetcher_pins_one_snapshot_and_a_bounded_number_of_blocks() -> None:
    bench = TransferBench(limits=Limits(blocks_kept=1, snapshots_kept=4, backlog_kept=10))
    bench.without("r3")
    source = bench["r0"].validator
    for last in range(2, 61, 2):
        bench.blocks(last - 1, last)
        for sequence in range(2, min(last, 30) + 1, 2):
            ask(bench, sequence, "header")
    assert list(source.snapshots._held) == [30, 54, 56, 58, 60]
    assert 10 <= weight_of(source.chain.between(1, 52)) <= 10 + source.ledger.size < 44


@pytest.mark.slow
def test_rule_22_peer_releases_a_pinned_snapshot_when_the_fetching_replica_goes_silent() -> None:
    bench = fetching()
    bench.without("r3")
    bench.run_for(LEASE_INTERVALS * SECOND)
    bench.blocks(21, 40)
    source = bench["r0"].validator
    assert (list(source.snapshots._held), len(source.chain)) == ([38, 40], 8)


@pytest.mark.parametrize("path", ["block/", "block/-1", "block/²", "block/" + "9" * 99, "tip"])
@pytest.mark.parametrize("sequence", [-5, 2, 2**62])
def test_rule_32_malformed_request_for_blocks_gets_none(sequence: int, path: str) -> None:
    bench = TransferBench()
    bench.blocks(1, 2)
    ask(bench, sequence, path)
    assert not bench.sent["certified-batch"]


def test_rule_32_requests_for_the_same_blocks_are_answered_once_per_half_interval() -> None:
    bench = TransferBench()
    bench.blocks(1, 4)
    for sequence in range(4):
        for path in ("block/4", "block/04", "tip"):
            ask(bench, sequence, path)
    assert bench.sent["certified-batch"] == 1 + 4


@pytest.mark.parametrize(("window", "sent"), [(8, 13), (40, 10)])
def test_rule_17_lagging_peer_briefly_gets_new_blocks_unless_it_has_buffered_their_votes(
    window: int, sent: int
) -> None:
    bench = TransferBench(checkpoint_interval=4, window=window)
    bench.without("r3")
    bench.blocks(1, 10)
    status = signed(
        Status(bench.genesis.hash, 0, "r3", 0, True, 0, 0, b"", b"", ()), bench.signers["r3"]
    )
    for _ in range(2):
        bench.run_for(SECOND)
        bench["r1"].receive(status)
    bench.blocks(11, 13)
    assert bench.sent["certified-batch"] == sent
    bench.run_for(2 * SECOND)
    bench.blocks(14, 15)
    assert bench.sent["certified-batch"] == sent


@pytest.mark.parametrize(("delay_us", "depth"), [(0, FIRST_DEPTH + 4), (SECOND // 3, 2)])
def test_rule_22_state_transfer_raises_its_parallel_requests_unless_answers_slow_down(
    delay_us: int, depth: int
) -> None:
    core = TransferBench()["r3"].replica.core
    sources, paths = core.transfer.sources, [str(n) for n in range(99)]
    sources.refused.update(r1=None, r2=None)
    sources.ask(2, paths)
    for path in paths[:FIRST_DEPTH]:
        sources.answered(path, "r0")
        core.now_us += delay_us
    sources.ask(2, paths[FIRST_DEPTH:])
    assert len(sources.open) == depth


@pytest.mark.slow
def test_rule_22_state_transfer_reports_progress_only_when_new_pieces_have_arrived() -> None:
    bench = fetching()
    bench.run_for(2 * SECOND)
    assert len(bench["r3"].reached("state-pieces-fetched")) == 1
    bench.run_for(3 * SECOND)
    assert bench["r3"].replica.fetching
    assert len(bench["r3"].reached("state-pieces-fetched")) == 1


@pytest.mark.slow
def test_rule_22_state_piece_in_answer_to_a_request_for_a_block_is_ignored() -> None:
    bench = fetching()
    bench.without("r3")
    bench.blocks(21, 26)
    asked: list[str] = []

    def answer_wrongly(_from: str, to: str, message: Message) -> bool:
        if isinstance(message, FetchState) and message.path == "block/21":
            asked.append(to)
            piece = State(bench.genesis.hash, 0, to, message.sequence, message.path, b"junk")
            assert not bench["r3"].receive(signed(piece, bench.signers[to]))
        return True

    bench.rule = answer_wrongly
    bench.run_for(4 * SECOND)
    assert asked
    assert bench["r3"].roots == bench["r0"].roots


@pytest.mark.slow
def test_rule_22_replica_that_has_installed_the_newest_state_asks_for_the_blocks_after_it() -> None:
    bench = fetching()
    bench.without("r3")
    bench.blocks(21, 21)
    bench.rule = lambda _from, _to, m: isinstance(m, FetchState | State | CertifiedBatch)
    bench.run_for(4 * SECOND)
    assert bench["r3"].height == 21


@pytest.mark.parametrize(("blocks", "proofs"), [(1, 0), (2, 1)])
def test_rule_29_committees_are_proven_only_once_a_checkpoint_is_stable(
    blocks: int, proofs: int
) -> None:
    bench = TransferBench()
    bench.blocks(1, blocks)
    ask(bench, 0, LATER_EPOCHS)
    assert bench.sent["state-proof"] == proofs


def test_rule_22_attested_state_without_validators_is_refused() -> None:
    bench = TransferBench()
    host, chain = bench["r3"], bench.genesis.hash
    state = CheckpointState(20, bytes(32), bytes(32), 0, ())
    for name in ("r0", "r1"):
        host.receive(signed(Checkpoint(chain, 0, name, 20, state.digest), bench.signers[name]))
    (source,) = (to for _, to, message in bench.queue if isinstance(message, FetchState))
    host.receive(signed(State(chain, 0, source, 20, "", encode(state)), bench.signers[source]))
    assert len(host.reached("state-piece-refused")) == 1


def test_rule_22_piece_of_the_state_is_refused_before_the_header_that_proves_it() -> None:
    bench = TransferBench()
    bench.blocks(1, 2)
    piece, store = (
        bench["r0"].validator.snapshots.piece(2, "state/"),
        bench["r3"].validator.snapshots,
    )
    assert piece
    assert store.add("state/", piece) is False
    assert list(store.missing()) == ["header"]


def test_checkpoint_far_above_the_tip_prunes_no_block() -> None:
    bench = TransferBench()
    bench.blocks(1, 2)
    chain = bench["r0"].validator.chain
    chain.forget_below(20)
    assert len(chain) == 2


def stalled_replica() -> Bench:
    """Only r1 is up, and has a request. It knows of a node outside the committee."""
    bench = Bench(4, request_timeout_us=100 * SECOND)
    bench.directory = ("outsider",)
    for name in bench.hosts:
        bench.crash(name)
    bench["r1"].start()
    bench.submit(1, to="r1")
    return bench


def test_rule_29_stalled_replica_asks_the_directory_once_in_several_status_intervals() -> None:
    bench = stalled_replica()
    asked_in = []
    for interval in range(3 * SILENCE + 1):
        bench.to_clients.clear()
        bench.run_for(bench.parameters.status_interval_us)
        if any(isinstance(message, Status) for message in bench.to_clients):
            asked_in.append(interval)
    assert asked_in == [SILENCE, 2 * SILENCE, 3 * SILENCE]


@pytest.mark.parametrize(("intervals", "is_steady"), [(1, True), (2, False)])
def test_status_period_is_known_only_if_the_last_tick_took_less_than_two_intervals(
    intervals: int, is_steady: bool
) -> None:
    bench = stalled_replica()
    interval_us = bench.parameters.status_interval_us
    bench.run_for(interval_us)
    now_us = bench.now_us + intervals * interval_us
    bench["r1"].handle(TimerFired(now_us, STATUS))
    period_us = bench["r1"].replica.core.catch_up.period_us(now_us)
    assert period_us == (interval_us if is_steady else None)

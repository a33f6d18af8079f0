"""The failures that the preset ``besu`` predicts, against calculations from Besu's source.

B is the time to build a block, E the time to execute it, and T the time-out of round 0. Besu
handles one event at a time. A round's timer starts first. Its proposer builds for at most the
limit, sends the block, and executes it again while the others do. An expiry in the meantime is
handled before their PREPAREs. So a round needs B + E, and the import another E.
"""

import pytest

from chainsim.runs.build import build
from chainsim.runs.follow_ups.loads.bottleneck import bottleneck_without_trial
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SECOND = 1_000_000
BASE = """
schema = 6
name = "case"
calendar.day = "20s"
duration = "100s"
validators = 4
workload = [{ kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "40s" }]
network = { transport = "tcp", latency = { kind = "constant", value = "5ms" }, jitter = 0.0 }
[consensus]
protocol = "besu"
signatures = "fast"
besu = { blockperiodseconds = 2, requesttimeoutseconds = 4 }
"""
HEAVY = ("cpu.execute=100ms", "consensus.block_max_txs=50", "workload[0].rate=50/s")
FAR = ("network.latency.value=400ms", "consensus.besu={}", "consensus.status_interval=2s")


def run(*settings):
    return build(load_text(BASE, overrides=settings), memoise=True).run()


def per_block(result, first, last):
    """The mean seconds and round changes for each block after ``first``, up to ``last``."""
    blocks = result.chain[first - 1 : last]
    assert len(blocks) == last - first + 1
    took_us = blocks[-1].batch.time_us - blocks[0].batch.time_us
    changes = sum(block.certificate.view for block in blocks[1:])
    return took_us / SECOND / (last - first), changes / (last - first)


def by_hand(seconds, changes):
    return pytest.approx((seconds, changes), rel=0.05)


def skew(by, *others):
    return f'faults=[{{kind="skew", node="v2", by="{by}"}}, {",".join(others)}]'


def test_default_build_limit_keeps_heavy_blocks_within_their_round():
    # 75 % of 2 s end during the 15th transfer: B + E = 1.5 + 1.4 < T.
    result = run(*HEAVY, "workload[0].stop=2.4s")
    assert [len(block.batch.requests) for block in result.chain[:5]] == [14] * 5
    assert per_block(result, 1, 5) == by_hand(1.5 + 2 * 1.4, 0)
    assert result.exit_code == 0


@pytest.mark.parametrize(
    ("period", "timeout", "percent", "seconds", "changes"),
    [
        (1, 10, 500, 5 + 2 * 4.9, 0),  # B + E = 9.9 < 10
        (1, 4, 300, 2 * (3 + 2.9) + 2.9, 1),  # 5.9 > 4, and 5.9 < 8
        (2, 4, 250, 4 + 2 * (5 + 4.9) + 4.9, 2),  # B > 4, then 9.9 > 8, and 9.9 < 16
    ],
)
def test_block_that_takes_longer_to_build_than_the_round_timeout_is_built_again(
    period, timeout, percent, seconds, changes
):
    result = run(
        *HEAVY,
        "workload[0].start=0s",
        "workload[0].stop=3s",
        f"consensus.besu={{blockperiodseconds={period}, requesttimeoutseconds={timeout}}}",
        f"consensus.qbft.max_build_percent={percent}",
    )
    assert per_block(result, 1, 3) == by_hand(seconds, changes)
    assert result.exit_code == 0


def test_block_import_shorter_than_the_block_period_does_not_delay_the_next_block():
    # B + 2 E = 1.5 s, and the next block is due 2 s after this one's time.
    result = run("cpu.execute=250ms", "workload[0].start=0.5s", "workload[0].stop=10s")
    assert per_block(result, 1, 5) == by_hand(2, 0)


@pytest.mark.parametrize("by", ["-22s", "3s"])
def test_validator_with_a_wrong_clock_misses_each_of_its_turns_as_proposer(by):
    # Behind, it waits for the parent's time; ahead, its block is rejected. v3 proposes T later.
    result = run(skew(by), "workload[0].stop=12s")
    assert per_block(result, 1, 4) == by_hand((3 * 2 + 4) / 3, 1 / 3)
    assert result.exit_code == 0


def test_if_the_quorum_needs_a_validator_with_a_slow_clock_only_its_blocks_are_decided():
    # v2 starts round 0 one period after its own block, and proposes again in round 3.
    result = run(skew("-3s", '{kind="crash", node="v3", at="11s"}'), "workload[0].stop=60s")
    assert {block.batch.proposer for block in result.chain[4:]} == {"v2"}
    assert per_block(result, 5, 6) == by_hand(2 + 4 + 8 + 16, 3)


def test_commits_that_arrive_after_round_0_cost_a_round_for_each_block():
    # Three hops take 1.2 s > T. ROUND-CHANGE, PROPOSAL, PREPARE and COMMIT follow the time-out.
    result = run(*FAR, "workload[0].stop=15s")
    assert per_block(result, 1, 6) == by_hand(1 + 4 * 0.4, 1)
    assert result.exit_code == 0


def test_validator_that_leaves_each_round_too_early_is_sent_each_block():
    # The others' COMMITs reach v3 after its time-out. Without the blocks it would miss its turns.
    late = '{kind="mangle", to=["v3"], type="commit", delay="2.2s", at="0s"}'
    settings = ("consensus.besu={}", "consensus.status_interval=30s", "network.transport=datagram")
    result = run(*settings, f"faults=[{late}]", "workload[0].stop=4s")
    assert (result.chain[3].batch.proposer, result.exit_code) == ("v3", 0)


def test_transaction_slower_than_the_build_limit_violates_liveness():
    result = run(
        "validators=1",
        "cpu.execute=80ms",
        'consensus={protocol="besu", block_interval="100ms", request_timeout="100ms"}',
        "consensus.signatures=fast",
        "network.transport=datagram",
        "consensus.status_interval=100ms",
        "workload[0].stop=1.5s",
        "duration=2s",
    )
    [failed] = [check for check in result.checks if not check.ok]
    assert (failed.name, failed.findings[0].category) == ("liveness", "empty-blocks")
    assert "max_build_percent" in failed.findings[0].what


def test_bottleneck_names_the_build_limit_if_it_cuts_blocks_short():
    simulation = build(load_text(BASE, overrides=(*HEAVY, "consensus.qbft.max_build_percent=10")))
    measured = Utilisation(simulation, SECOND, 7 * SECOND)
    simulation.world.run(7 * SECOND)
    assert bottleneck_without_trial(measured).settings[0] == "consensus.qbft.max_build_percent"


@pytest.mark.parametrize(("protocol", "warns"), [("besu", True), ("qbft", False)])
def test_closing_line_warns_that_validator_set_changes_are_timed_differently_from_besu(
    protocol, warns
):
    result = run(
        "validators=5",
        f'consensus={{protocol="{protocol}", signatures="fast", window=2, checkpoint_interval=1}}',
        'faults=[{kind="remove-validator", node="v4", at="1s"}]',
        "workload[0].stop=2s",
    )
    notes = " ".join(note for check in result.checks for note in check.notes)
    assert ("change of validators takes is not Besu's" in notes) == warns

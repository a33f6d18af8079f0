"""QBFT under the preset ``besu`` and its single settings, against values computed by hand."""

from itertools import pairwise

import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.report.wording.outcome.concerns import concerns
from chainsim.runs.build import build
from chainsim.runs.follow_ups.failover import yearly_downtime
from consensus.qbft.schedule import BlockSchedule
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml
from tests.cases import sized

SECOND = 1_000_000
BASE = """
schema = 6
name = "case"
calendar.day = "20s"
duration = "20m"
validators = 4
workload = [{ kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "7s" }]
consensus = { protocol = "besu", signatures = "fast" }
"""
BOTH_RETURN = '{kind="crash", nodes=["v2","v3"], at="5.5s", for="5m"}'
ONE_RETURNS = '{kind="crash", node="v0", at="5.5s"}, {kind="crash", node="v3", at="5.5s", for="5m"}'
RESTART = '{kind="restart", nodes=["v1","v2","v3"], at="400s", downtime="2s"}'
HUB = 'faults=[{kind="partition", groups=[["v1"],["v2"],["v3"]], bridge=["v0"], at="0s"}]'
EARLY = "consensus.qbft.early_round_change=true"
RESEND = "consensus.qbft.resend=true"
QUIET = sized(["consensus.status_interval=10s"], [])
"""For long outages whose length only the round timers decide."""


def scenario(*settings):
    return load_text(BASE, overrides=settings)


def run(*settings, exit_code=0):
    result = build(scenario(*settings), memoise=True).run()
    assert result.exit_code == exit_code, [check for check in result.checks if not check.ok]
    return result


def about(seconds):
    return pytest.approx(seconds * SECOND, abs=SECOND // 10)


def block_gaps(result):
    return [b.batch.time_us - a.batch.time_us for a, b in pairwise(result.chain)]


def last_outage(result):
    return [period for period in result.service.periods if period.cause][-1]


def notes(result):
    return " ".join(note for check in result.checks for note in check.notes)


def test_besu_preset_translates_besu_option_names_into_qbft_settings():
    loaded = scenario(
        "consensus.besu={blockperiodseconds=2, requesttimeoutseconds=4, emptyblockperiodseconds=60}"
    )
    settings = loaded.consensus
    assert (settings.protocol, settings.besu) == ("qbft", None)
    assert (settings.block_interval, settings.request_timeout) == (2 * SECOND, 4 * SECOND)
    assert settings.qbft.empty_block_interval == 60 * SECOND
    assert load_text(resolved_toml(loaded)) == loaded
    assert "consensus.qbft" not in resolved_toml(scenario("consensus.protocol=qbft"))


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (["consensus.besu.blockperiodsecond=2"], "blockperiodseconds"),
        (["consensus.besu.blockperiodseconds=0"], "consensus.besu.blockperiodseconds"),
        (["consensus.besu={}", "consensus.protocol=pbft"], 'needs protocol = "besu"'),
        (["consensus.besu={}", "consensus.protocol=qbft"], 'needs protocol = "besu"'),
        (
            ["consensus.besu.requesttimeoutseconds=6", "consensus.request_timeout=2s"],
            "request_timeout: conflicts with consensus.besu.requesttimeoutseconds = 6",
        ),
        (
            ["consensus.besu={emptyblockperiodseconds=6, xemptyblockperiodseconds=7}"],
            "xemptyblockperiodseconds: conflicts with",
        ),
        (["consensus.qbft={}", "consensus.protocol=pbft"], 'require protocol = "qbft"'),
        (["consensus.qbft.max_round_timeout=10ms"], "no less than request_timeout"),
        (["consensus.qbft=3"], "consensus.qbft"),
    ],
)
def test_invalid_qbft_settings_are_refused_with_their_place(settings, message):
    with pytest.raises(ScenarioErrors, match=message):
        scenario(*settings)


@pytest.mark.slow
def test_full_blocks_wait_for_the_block_period():
    result = run(
        "consensus.besu={blockperiodseconds=5, requesttimeoutseconds=10}",
        "consensus.block_max_txs=10",
        "workload[0].rate=20/s",
        "workload[0].stop=11s",
    )
    assert block_gaps(result) == [about(5)] * 19  # 200 transfers at 2 a second


@pytest.mark.acceptance
def test_one_block_contains_all_transfers_sent_during_its_block_period():
    result = run(
        "consensus.besu={blockperiodseconds=2, requesttimeoutseconds=10}",
        "consensus.block_max_txs=10000",
        'network={latency={kind="constant", value="250us"}, bandwidth="3Gbit"}',
        "genesis.policies.request_window=10000",
        "workload[0].rate=1200/s",
    )
    sizes = [len(block.batch.requests) for block in result.chain]
    assert sizes == pytest.approx([1200, 2400, 2400, 1200], abs=10)


@pytest.mark.slow
def test_idle_chain_makes_empty_blocks_and_includes_a_request_in_the_next_block_period():
    result = run(
        "consensus.besu={blockperiodseconds=2, emptyblockperiodseconds=10}",
        "workload[0].start=23s",
        "workload[0].stop=23.5s",
    )
    blocks = [(block.batch.time_us, len(block.batch.requests)) for block in result.chain]
    assert blocks == [(about(10), 0), (about(20), 0), (about(24), 1)]


@pytest.mark.slow
def test_validators_linked_only_through_a_hub_decide_past_checkpoints_with_gossip():
    result = run(HUB, "workload[0].stop=30s")
    assert block_gaps(result) == [about(1)] * 29
    assert [period.cause for period in result.service.periods] == [""]
    run(HUB, "consensus.qbft.gossip=false", "duration=20s", exit_code=4)


@pytest.mark.slow
@pytest.mark.parametrize(("timeout", "outage"), [(2, 2 + 4 + 8), *sized([], [(1, 1 + 2 + 4)])])
def test_three_consecutive_failed_proposers_cost_three_doubling_timeouts(timeout, outage):
    result = run(
        "validators=10",
        'faults=[{kind="isolate", nodes=["v7","v8","v9"], at="5s", for="20s"}]',
        "workload[0].stop=10s",
        f"consensus.besu.requesttimeoutseconds={timeout}",
    )
    assert max(block_gaps(result)) == about(1 + outage)
    assert result.service.periods[1].length_us == about(outage)


@pytest.mark.slow
@pytest.mark.parametrize("faults", [BOTH_RETURN, ONE_RETURNS])
def test_outage_lasts_until_restarted_validators_reach_the_round_of_the_others(faults):
    # Round 9 is the first to last over 300 s, and rounds 0 to 8 take 511 s.
    outage = last_outage(run(f"faults=[{faults}]", *QUIET))
    assert (outage.reason.kind, outage.length_us) == ("rounds-apart", about(511))


@pytest.mark.slow
def test_early_round_change_resumes_within_three_status_intervals():
    assert last_outage(run(f"faults=[{BOTH_RETURN}]", EARLY, RESEND)).length_us < 3 * SECOND


@pytest.mark.slow
def test_early_round_change_without_resending_waits_for_the_end_of_the_round():
    outage = last_outage(run(f"faults=[{BOTH_RETURN}]", EARLY, *QUIET))
    assert (outage.reason.kind, outage.until_us) == ("next-round", about(6 + 511))


@pytest.mark.slow
@pytest.mark.parametrize("transport", [[], *sized([], [["network.transport=tcp"]])])
def test_outage_outlasts_a_healed_partition_until_the_next_round_begins(transport):
    settings = (
        "consensus.besu={blockperiodseconds=3, requesttimeoutseconds=6}",
        'faults=[{kind="partition", groups=[["v0","v1"],["v2","v3"]], at="4s", for="4m"}]',
        *transport,
        *QUIET,
    )
    result = run(*settings)
    assert max(block_gaps(result)) == about(3 + 6 + 12 + 24 + 48 + 96 + 192)
    assert last_outage(result).reason.kind == "next-round"
    assert "from 4 s (240 s of it no quorum" in next(concerns(result)).text
    assert max(block_gaps(run(*settings, RESEND))) < 260 * SECOND


@pytest.mark.slow
def test_restarting_all_validators_ends_a_stall_and_adds_a_note_that_it_was_unsafe():
    result = run(f"faults=[{ONE_RETURNS}, {RESTART}]")
    assert result.chain[5].batch.time_us == about(402)
    assert "safety was not guaranteed at height 6: v1, v2, v3" in notes(result)


@pytest.mark.slow
def test_restart_of_one_validator_that_forgets_its_round_adds_no_safety_note():
    assert not notes(run('faults=[{kind="restart", node="v1", when={event="prepared"}}]'))


@pytest.mark.slow
def test_capped_round_timeout_ends_a_stall_only_together_with_early_round_change():
    capped = (f"faults=[{ONE_RETURNS}]", "consensus.besu.maxrequesttimeoutseconds=8")
    assert last_outage(run(*capped, EARLY, RESEND)).length_us < (3 + 8) * SECOND
    assert not run(*capped, "duration=6m", *QUIET, exit_code=4).chain[5:]


@pytest.mark.slow
def test_besu_restart_scenario_forks_only_if_validators_forget_their_round():
    def agrees(*settings):
        result = build(load("besu-restart-forks", ["consensus.signatures=fast", *settings])).run()
        return next(check.ok for check in result.checks if check.name == "agreement")

    assert not agrees()
    assert agrees("consensus.qbft.remember_round=true")


@pytest.mark.parametrize("kind", ["crash", "full", "power-loss"])
def test_restarts_count_against_the_fault_budget_only_if_validators_forget_their_round(kind):
    faults = f'faults=[{{kind="{kind}", nodes=["v1","v2"], at="1s", for="1s"}}]'
    assert Usage(scenario(faults)).safety_margin == -1
    assert Usage(scenario(faults, "consensus.qbft.remember_round=true")).safety_margin == 1


def test_round_change_before_an_empty_block_is_due_fails_the_view_change_check(monkeypatch):
    monkeypatch.setattr(BlockSchedule, "wants_block", True)
    monkeypatch.setattr(BlockSchedule, "wait_us", lambda _self: 0)
    settings = ("consensus.besu.emptyblockperiodseconds=60", "workload[0].start=6s")
    faults = 'faults=[{kind="crash", node="v0", at="0s"}]'
    simulation = build(scenario(*settings, faults))
    simulation.world.run(SECOND + SECOND // 100)
    assert [it.name for it in simulation.suite.so_far() if not it.ok] == ["no-needless-view-change"]


def test_yearly_downtime_counts_the_recovery_and_one_timeout_per_failover():
    loaded = scenario('reliability.validator={mtbf="90d", mttr="4h"}')
    report = yearly_downtime(loaded, loaded.validators, loaded.reliability)
    lost = report.no_quorum.hours_per_year
    assert report.recovery_hours_per_year == pytest.approx(1.4427 * lost, rel=1e-4)
    assert report.hours_per_year == pytest.approx(
        2.4427 * lost + report.failover_hours_per_year, 1e-4
    )
    assert [each.gap_us for each in report.failovers] == [about(1 + 1)]

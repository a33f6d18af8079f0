"""Limits on percentiles and delays cover whatever business a small file has."""

import pytest

import chainsim

pytestmark = pytest.mark.slow

SECOND_US = 1_000_000
HOUR_US = 3600 * SECOND_US
PAYMENT = """parties = ["ann", "ben"]
steps = [
  { issue = "100000 USD", to = "ann" },
  { issue = "100000 USD", to = "ben" },
  { at = "10s", pay = "5 USD", from = "ann", to = "ben", queue = true },
  { at = "1h", pay = "10 USD", from = "ann", to = "ben" },
]
"""
DELAY_LIMITS = ("obligation_delay_max <= 10s", "obligations delayed == 0", "obligations late == 0")


def verdicts(text: str, *limits: str) -> tuple[list[bool], dict[str, int]]:
    summary = chainsim.run(f"{text}expect.metric = {list(limits)}\n").summary
    return [line.ok for line in summary.expectations if line.subject == "metric"], summary.figures


def outage(length: str) -> str:
    return f'{PAYMENT}faults = ["crash nodes=v1,v2 at=50m for={length}"]\n'


def test_without_a_load_the_percentiles_cover_all_transactions() -> None:
    oks, figures = verdicts(outage("11m"), "p50 < 1s", "p95 < 1s", "p99 < 1s")
    assert oks == [True, False, False]
    assert 60 * SECOND_US < figures["load_p95"] == figures["load_p99"]


def test_a_run_without_a_load_displays_no_percentile_of_a_load() -> None:
    assert "load_p99" not in chainsim.run(PAYMENT).summary.displayed


@pytest.mark.parametrize(
    ("text", "expected", "delay_h"),
    [
        (PAYMENT.replace(", queue = true", ""), [True, True, True], 0),
        (outage("190m"), [False, False, True], 3),
        (outage("1450m"), [False, True, False], 24),
    ],
    ids=["prompt", "delayed", "late"],
)
def test_limits_on_delays_cover_a_plain_transfer(text, expected, delay_h) -> None:
    oks, figures = verdicts(text, *DELAY_LIMITS)
    assert (oks, figures["obligation_delay_max"] // HOUR_US) == (expected, delay_h)


def test_a_transfer_that_still_waits_counts_with_its_wait_so_far() -> None:
    text = f'{PAYMENT}duration = "3h"\nfaults = ["crash node=ann at=50m"]\n'
    oks, figures = verdicts(text, *DELAY_LIMITS[:2])
    assert (oks, figures["obligation_delay_max"]) == ([False, False], 2 * HOUR_US)


def test_transfers_that_are_merely_under_way_at_the_end_break_no_limit() -> None:
    text = """parties = ["ann", "ben"]
duration = "5s"
consensus.block_interval = "1s"
steps = [{ issue = "1m USD", to = "ann" }, { issue = "1m USD", to = "ben" }]
workload = [{ kind = "transfers", rate = "10/s" }]
"""
    limits = (*DELAY_LIMITS, "p99 < 2s", "served >= 9/s", "transactions open > 0")
    assert verdicts(text, *limits)[0] == [True] * len(limits)

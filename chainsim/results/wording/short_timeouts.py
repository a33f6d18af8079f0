"""Names the settings if validators replaced a healthy leader under a time-out that is too short.

A request may wait a whole block interval before its block is proposed. A time-out of less than
twice that interval can therefore expire although nothing is wrong.
"""

from __future__ import annotations

from collections.abc import Iterator

from chainsim.results.history.run_history import History
from scenarios.derived_facts import conduct
from scenarios.schema import Scenario
from scenarios.values.units import show_duration


def short_timeout_notes(scenario: Scenario, history: History) -> Iterator[str]:
    """Yield a note if a time-out is that short, and a leader was replaced before any fault."""
    consensus = scenario.consensus
    short = [
        f"consensus.{name} ({show_duration(getattr(consensus, name))})"
        for name in ("request_timeout", "view_change_timeout")
        if getattr(consensus, name) < 2 * consensus.block_interval
    ]
    if not short or conduct(scenario).follows_besu:  # Besu's timer starts after the interval.
        return
    starts_us = [change.started_us for change in history.view_changes.values() if change.entered]
    if starts_us and not any(f.began and f.from_us <= min(starts_us) for f in history.faults):
        yield (
            f"a leader was replaced without any fault; raise {' and '.join(short)} to twice "
            f"consensus.block_interval ({show_duration(consensus.block_interval)})"
        )

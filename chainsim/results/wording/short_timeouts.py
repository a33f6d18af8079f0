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
    if conduct(scenario).follows_besu:  # Besu's timer starts after the interval.
        return
    for change in history.view_changes.values():
        is_disturbed = any(f.began and f.from_us <= change.started_us for f in history.faults)
        if not change.entered or is_disturbed:
            continue
        parameters = change.committee.settings.over(history.settings.first)
        timeouts_us = {
            "request_timeout": parameters.request_timeout_us,
            "view_change_timeout": parameters.view_change_timeout_us,
        }
        short = [
            f"consensus.{name} ({show_duration(timeout_us)})"
            for name, timeout_us in timeouts_us.items()
            if timeout_us < 2 * parameters.block_interval_us
        ]
        if short:
            yield (
                f"a leader was replaced without any fault; raise {' and '.join(short)} to twice "
                f"consensus.block_interval ({show_duration(parameters.block_interval_us)})"
            )
            return

"""The expected number of leader failures per year that leave a quorum and another leader.

Leaders are assumed to follow each other in the order of the validator set, or of
``consensus.leaders``. A shared failure can take down several in a row, and each of them costs a
time-out, so failures are grouped by that number. Failures are taken one at a time.

Only the most frequent failure of each group is simulated (``chainsim/runs/failover.py``). A gap
that is still open at the limit of messages is shown as ``over …``, and can be far longer.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from chainsim.results.figures.downtime.model import Unit


class LeaderFailure(msgspec.Struct, frozen=True, kw_only=True):
    """The failures that take down ``in_a_row`` successive leaders at once."""

    in_a_row: int
    per_year: float
    unit: Unit
    """The validator, city or owner that causes these failures most often."""
    leader: str
    """The validator that leads when ``unit`` fails."""


def leader_failures(
    ids: Sequence[str], units: Sequence[Unit], halt: int, *, rotating: bool, elected: bool = False
) -> list[LeaderFailure]:
    """Groups leader failures by how many successive leaders they take down, fewest first.

    ``ids`` are the validators that may lead, and ``halt`` failed validators lose the quorum. If
    leaders are ``rotating`` with every block, each failure reaches a leader. If they are
    ``elected``, only a running validator can be the successor.
    """
    shares = _leading_shares(ids, units)
    position = {id_: index for index, id_ in enumerate(ids)}
    classes: dict[int, list[tuple[float, Unit, str]]] = {}
    for unit in units:
        failed = {position[id_] for id_ in unit.validators if id_ in position}
        if len(unit.validators) >= halt or not 0 < len(failed) < len(ids):
            continue
        # For each failed leader: how many leaders in a row are down, starting with it.
        runs = {
            ids[first]: next(k for k in range(len(ids)) if (first + k) % len(ids) not in failed)
            for first in sorted(failed)
        }
        if elected:
            runs = dict.fromkeys(runs, 1)
        chances = {max(runs, key=runs.__getitem__): 1.0} if rotating else shares
        for leader, length in runs.items():
            if rate := unit.failures_per_year * chances.get(leader, 0):
                classes.setdefault(length, []).append((rate, unit, leader))
    failures = []
    for length, events in sorted(classes.items()):
        _, unit, leader = max(events, key=lambda event: event[0])
        total = sum(rate for rate, _, _ in events)
        failures.append(LeaderFailure(in_a_row=length, per_year=total, unit=unit, leader=leader))
    return failures


def _leading_shares(ids: Sequence[str], units: Sequence[Unit]) -> dict[str, float]:
    """Each validator's share of time as leader, if a leader stays until it fails. Shares are
    proportional to mean time to failure; the result is empty if some validator never fails."""
    rates: dict[str, float] = dict.fromkeys(ids, 0.0)
    for unit in units:
        for id_ in unit.validators:
            if id_ in rates:
                rates[id_] += 1 / unit.mtbf_us
    if not all(rates.values()):
        return {}
    cycle = sum(1 / rate for rate in rates.values())
    return {id_: 1 / rate / cycle for id_, rate in rates.items()}

"""Estimates how often per year the leader fails while a quorum survives, for ``chainsim seats``.

Such a failure stops the network only until another validator takes over. A ``Unit`` is something
that fails as a whole: one validator, or all those of a city or an owner. It can thus take down the
leader and its next successors together, and each of them costs one time-out. So failures are
grouped by how many leaders in a row are down. The follow-up ``failover`` then simulates the most
frequent failure of each group, to measure the gap in service.

Leaders are assumed to follow each other in the order of the validator set, or of
``consensus.leaders``. Units are assumed to fail one at a time.
"""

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

    ``ids`` are the validators that may lead. ``halt`` is the number of failed validators at which
    the quorum is lost; such failures are left out. If leaders are ``rotating`` with every block, a
    failed validator's turn always comes. If they are ``elected``, a failed one is never the
    successor.
    """
    shares = _leading_shares(ids, units)
    position = {id_: index for index, id_ in enumerate(ids)}
    by_length: dict[int, list[tuple[float, Unit, str]]] = {}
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
        # The chance that each validator is the leader when the unit fails. Under rotation, the
        # failure counts once, with its longest run.
        chances = {max(runs, key=runs.__getitem__): 1.0} if rotating else shares
        for leader, length in runs.items():
            if rate := unit.failures_per_year * chances.get(leader, 0):
                by_length.setdefault(length, []).append((rate, unit, leader))
    failures = []
    for length, events in sorted(by_length.items()):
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

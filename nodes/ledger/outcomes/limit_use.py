"""Reads from a state how much of each limit on holders is used, and when an investor may sell."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from typing import Literal, NamedTuple, Protocol

import msgspec

from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Parts, ReadKey, Value
from nodes.ledger.store.tally import running_lockups
from nodes.ledger.values.records import Lockup, Party, Series, Supply


class StateReader(Protocol):
    """A live ledger, or the stored state of one."""

    @property
    def genesis(self) -> Genesis: ...
    def get(self, *key: *ReadKey[Value, *Parts]) -> Value | None: ...


class LimitUse(NamedTuple):
    """One limit of a series. Its figures are minor units, or for ``max_investors`` investors."""

    name: Literal["max_abroad", "max_share", "max_investors"]
    limit: int
    """The value in the series' rules: a percentage in 10^-4, or a number of investors."""
    allowed: int
    """The largest figure that is within the limit, at the present outstanding amount."""
    used: int
    """The amount abroad, the largest holding of an investor, or the number of investors."""
    headroom: int
    """How much a purchase can add to ``used``, in whole denominations; 0 above the limit."""

    @property
    def is_exceeded(self) -> bool:
        return self.used > self.allowed


def limit_uses(
    state: StateReader, series: Series, holdings: Mapping[Party, int]
) -> tuple[LimitUse, ...]:
    """The use of each limit of a series, except ``hold_days``. ``holdings`` has the total of each
    owner, as ``tally.by_owner`` sums it; only ``max_share`` needs it."""
    tally = state.get(kinds.TALLY, series.id)
    if tally is None:
        return ()
    supply = state.get(kinds.SUPPLY, series.id) or Supply()

    def share(name: Literal["max_abroad", "max_share"], limit_e4: int, used: int) -> LimitUse:
        allowed = (supply.issued - supply.redeemed) * limit_e4 // PER_100_E4
        headroom = max(0, allowed - used)
        return LimitUse(name, limit_e4, allowed, used, headroom - headroom % series.denomination)

    rules, uses = series.rules, []
    if rules.max_abroad_e4 is not msgspec.UNSET:
        uses.append(share("max_abroad", rules.max_abroad_e4, tally.abroad))
    if rules.max_share_e4 is not msgspec.UNSET:
        totals = (total for owner, total in holdings.items() if owner.role == "investor")
        uses.append(share("max_share", rules.max_share_e4, max(totals, default=0)))
    if (limit := rules.max_investors) is not msgspec.UNSET:
        places = max(0, limit - tally.investors)
        uses.append(LimitUse("max_investors", limit, limit, tally.investors, places))
    return tuple(uses)


def sale_dates(state: StateReader, investor: str, series: str, held: int) -> tuple[Lockup, ...]:
    """The parts of a holding that the investor may not sell yet, each with the first day on which
    it may, earliest first. ``held`` is its total in all accounts; the rest of that is unlocked."""
    day = state.get(*kinds.DAY)
    today: date = state.genesis.first_business_day if day is None else day.date
    # After a seizure or a buy-back, less may be held than was received. The latest periods then
    # bind what is left.
    parts: list[Lockup] = []
    for end, received in reversed(running_lockups(state.get(kinds.LOCKS, investor, series), today)):
        if locked := min(received, held):
            parts.insert(0, (end, locked))
            held -= locked
    return tuple(parts)

"""Adds up, for each party, the money that did not arrive or arrived late, and its waits."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum
from sqlite3 import Connection
from typing import Final, NamedTuple

from chainsim.export.chain import Unreadable, opened
from chainsim.report.ledger import readable, units_of
from chainsim.report.names import party_of
from chainsim.report.observed import Observed
from chainsim.results.changes.values import Changes
from chainsim.results.changes.wording import KINDS
from chainsim.results.run_folder import CHAIN
from chainsim.results.settlements.requested import PAYMENTS
from chainsim.text.quantities import long_duration, plural
from nodes.ledger.transactions import Money
from scenarios.genesis import decimals_of, merged, unlisted
from scenarios.plan.order import body_of
from scenarios.timetable import CLOCK_DAY_US

OWED: Final = "SELECT creditor, kind, currency, amount, {{tax}}, {} FROM obligations WHERE {}"
BODIES: Final = (
    "SELECT digest, type, json_extract(body, '$.body.amount.asset'),"
    " json_extract(body, '$.body.amount.amount') FROM transactions"
)
OPENED: Final = (
    "SELECT json_extract(body, '$.body.id'), json_extract(body, '$.body.owner') FROM transactions"
    " JOIN receipts USING (height, position) WHERE receipts.type = 'ACCOUNT_OPEN' AND code = 'OK'"
)


class Effect(Enum):
    """The ways in which a party is affected, most serious first, with their column headings."""

    CHANGED = "Holds more or less than without faults"
    UNPAID = "Owed to it, not paid"
    LATE = "Paid to it after the deadline"
    MISSED = "Sent by it, missed the close"
    UNANSWERED = "Sent by it, no answer"
    RECEIVED = "Received later than without faults"
    DELAYED = "Paid to it later than planned"
    WAITED = "Sent by it, had to wait"


class Harm(NamedTuple):
    """One party's late or failed obligations or requests, with their amounts where known."""

    party: str
    effect: Effect
    noun: str
    amounts: Mapping[str, int]
    delay_us: int = 0
    number: int = 1
    """The number of items that ``noun`` names; 0 for a remark."""


Cell = tuple[list[str], str]
"""The sum in each asset, and a note such as ``2 coupons, up to 60 min``."""


class Impact:
    """A table with a row for each affected party, the worst hit first, and a column per effect."""

    def __init__(self, observed: Observed) -> None:
        self._observed: Final = observed
        self._units: dict[str, str] = {}
        self._decimals: Final = decimals_of(observed.scenario)
        self._harms: Final[dict[str, list[Harm]]] = defaultdict(list)
        harms = [*_changes(observed), *_missed_close(observed)]
        with suppress(Unreadable), opened(observed.folder / CHAIN) as chain:
            self._units = units_of(observed.scenario, chain)
            harms += (*_obligations(observed, chain), *_requests(observed, chain))
        for harm in harms:
            self._harms[harm.party].append(harm)
        found = {harm.effect for harm in harms}
        self.effects: Final = [effect for effect in Effect if effect in found]
        self.parties: Final = sorted(self._harms, key=self._gravity, reverse=True)

    def rows(self, limit: int, effects: list[Effect]) -> Iterator[tuple[str, list[Cell | None]]]:
        """Yields (name, table cells) for each party that has any of ``effects``. The parties beyond
        ``limit`` are summed in the last row."""
        parties = [it for it in self.parties if any(h.effect in effects for h in self._harms[it])]
        named = parties[:limit] if parties[limit + 1 :] else parties
        groups = [(self._observed.names.party(party), self._harms[party]) for party in named]
        if rest := parties[len(named) :]:
            groups.append((f"{len(rest):,} others", [it for p in rest for it in self._harms[p]]))
        for name, harms in groups:
            yield name, [self._cell([it for it in harms if it.effect is e]) for e in effects]

    def _gravity(self, party: str) -> list[int]:
        """A sort key for how badly a party is affected: its amounts, or else its request counts."""
        sizes = Counter[Effect]()
        for harm in self._harms[party]:
            sizes[harm.effect] += sum(map(abs, harm.amounts.values())) or harm.number
        return [sizes[effect] for effect in self.effects]

    def _cell(self, harms: list[Harm]) -> Cell | None:
        if not harms:
            return None
        sums, nouns = Counter[tuple[str, str]](), Counter[str]()
        for harm in harms:
            gain = "+" if harm.effect is Effect.CHANGED else ""  # gains don't offset losses
            sums.update({("-" if n < 0 else gain, it): abs(n) for it, n in harm.amounts.items()})
            nouns[harm.noun] += harm.number
        amounts = [
            sign + readable(minor, asset, self._units, self._decimals)
            for (sign, asset), minor in sums.items()
        ]
        note = [plural(count, it) if count else it for it, count in nouns.most_common() if it]
        if longest_us := max(harm.delay_us for harm in harms):
            note.append(
                ("up to " if nouns.total() > 1 or not note else "") + long_duration(longest_us)
            )
        return amounts, ", ".join(note)


def _changes(observed: Observed) -> Iterator[Harm]:
    """Yields each party's differences from the fault-free run: changed holdings, with their causes,
    and amounts that arrived later."""
    changes = observed.summary.changes or Changes()
    for it in changes.costs:
        if it.difference:
            own = (b for b in changes.balances if (b.party, b.asset) == (it.party, it.asset))
            kinds = {KINDS[cause.kind] for balance in own for cause in balance.causes}
            yield Harm(it.party, Effect.CHANGED, "", {it.asset: it.difference}, number=0)
            yield from (Harm(it.party, Effect.CHANGED, kind, {}, 0, 0) for kind in sorted(kinds))
        if it.delayed:
            yield Harm(it.party, Effect.RECEIVED, "", {it.asset: it.delayed}, it.longest_delay_us)


def _obligations(observed: Observed, chain: Connection) -> Iterator[Harm]:
    """Yields the unpaid, failed or late obligations, attributed to the creditor's owner. Amounts
    are net of tax, if the database records it."""
    owed, spec = observed.summary.obligations, merged(observed.scenario)
    queries = {}
    if owed.worst:
        queries[Effect.UNPAID] = OWED.format(0, "outcome IN ('unpaid', 'failed')")
        business_us = f"CAST(late_us * {CLOCK_DAY_US / owed.day_us} AS INTEGER)"
        queries[Effect.LATE] = OWED.format(business_us, "outcome = 'late'")
    if owed.delayed and not observed.summary.changes:  # they are those with the longest delays
        longest = f"outcome = 'on-time' ORDER BY delay_us DESC LIMIT {owed.delayed}"
        queries[Effect.DELAYED] = OWED.format("delay_us", longest)
    accounts = (*spec.accounts, *(it for crowd in spec.crowds for it in unlisted(crowd, spec)))
    owners = {it.id: it.owner for it in accounts} | dict(chain.execute(OPENED))
    has_tax = any(it[1] == "tax" for it in chain.execute("PRAGMA table_info(obligations)"))
    for effect, query in queries.items():
        rows = chain.execute(query.format(tax="tax" if has_tax else 0))
        for account, kind, currency, minor, tax, delay_us in rows:
            amounts = {} if minor is None else {currency: int(minor) - int(tax)}
            yield Harm(party := owners.get(account) or account, effect, kind, amounts, delay_us)
            if tax:
                yield Harm(party, effect, "after tax", {}, number=0)


def _missed_close(observed: Observed) -> Iterator[Harm]:
    """Yields the payments that missed the market close, for the senders that the summary names."""
    if missed := observed.summary.settlement.value_date.missed_close:
        count, amounts = missed.count, Counter(missed.amounts)
        for it in missed.payers:
            count, amounts = count - it.count, amounts - Counter(it.amounts)
            yield Harm(it.party, Effect.MISSED, "payment", it.amounts, number=it.count)
        if count:
            yield Harm("other senders", Effect.MISSED, "payment", amounts, number=count)


def _requests(observed: Observed, chain: Connection) -> Iterator[Harm]:
    """Yields the requests that waited during an outage, or longer than in a healthy network.
    Amounts come from the workload's plan, or else from the chain."""
    requests = observed.requests
    bodies = {digest: rest for digest, *rest in chain.execute(BODIES)}
    for row in requests.rows:
        is_late = requests.outage_us(row) or requests.wait_us(row) > observed.late_us
        if row.is_superseded or not is_late:
            continue
        type_, asset, minor = bodies.get(row.digest.hex(), ("", "", 0))
        if row.plan and isinstance(money := getattr(body_of(row.plan), "amount", None), Money):
            type_, asset, minor = row.plan.type, money.asset, money.amount
        is_payment = type_ in PAYMENTS and asset and row.code in ("OK", "")
        effect = Effect.UNANSWERED if row.final_us is None else Effect.WAITED
        noun, amounts = ("payment", {asset: int(minor)}) if is_payment else ("request", {})
        yield Harm(party_of(row.client), effect, noun, amounts, requests.wait_us(row))

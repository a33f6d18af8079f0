"""Shows how a scenario's data files were understood, for ``chainsim validate``.

A scenario can take balances, holidays, latencies, bids, payments or steps from files. For each, the
preview gives the first rows as sentences ("bank-a pays bank-b 100.00 PKR"), and the totals.

The sentences come from the genesis and the transactions that a run would use, not from the parser
of the file, so they can't disagree with the run.
"""

import textwrap
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from decimal import Decimal
from itertools import islice
from typing import Final

from msgspec.structs import replace

from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.moments import clock_of
from chainsim.support.text.parties import party_label
from chainsim.support.text.quantities import seconds
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import transaction_line
from nodes.ledger import transactions as tx
from scenarios.errors import escape_unprintable
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.cities import own_matrix
from scenarios.plan.context import cheap_context
from scenarios.schema import MatrixLatency, Scenario
from scenarios.syntax.party_names import obscured_names
from scenarios.values.derived_ids import account_id
from scenarios.workload.auction import Auction
from scenarios.workload.log import Log
from scenarios.workload.script import Script

MAX_SHOWN: Final = 3
"""The number of rows that are described, and of the parties that are listed for an asset."""
WIDTH: Final = 80


class Preview:
    """Describes the values that data files have put into the fields of a valid scenario."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario: Final = scenario
        self._context: Final = cheap_context(scenario)
        self._genesis: Final = self._context.genesis
        self._owners: Final = {account.id: account.owner for account in self._genesis.accounts}
        self._names: Final = obscured_names(merged_genesis(scenario).parties)
        self._units: Final = scenario_units(scenario)
        self._subjects: Final = Subjects(self._units, self._owners, self._genesis.currency)

    def of(self, field: str) -> Iterator[str]:
        """The lines for a field such as ``workload[0].rows``, indented and wrapped."""
        for sentence in self._sentences(field):
            text = escape_unprintable(sentence.lstrip())
            indent = " " * (2 + len(sentence) - len(sentence.lstrip()))
            yield textwrap.fill(
                text,
                WIDTH,
                initial_indent=indent,
                subsequent_indent=f"{indent}    ",
                break_long_words=False,
                break_on_hyphens=False,
            )

    def _sentences(self, field: str) -> Iterable[str]:
        latency = self._scenario.network.latency
        if field == "genesis.balances":
            return self._balance_sentences()
        if field == "genesis.calendar":
            return self._holiday_sentences()
        if field == "network.latency" and isinstance(latency, MatrixLatency):
            return _latency_sentences(latency)
        for index, workload in enumerate(self._scenario.workload):
            if field.startswith(f"workload[{index}]."):
                if isinstance(workload, Log):
                    return self._log(workload, index)
                if isinstance(workload, Auction):
                    return self._bid_sentences(workload)
                if isinstance(workload, Script):
                    return self._step_sentences(workload)
        return ()

    def _balance_sentences(self) -> Iterator[str]:
        accounts = dict.fromkeys(row.account for row in self._scenario.genesis.balances)
        first = list(islice(accounts, MAX_SHOWN))
        held = [balance for balance in self._genesis.balances if balance.account in accounts]
        shown = (balance for account in first for balance in held if balance.account == account)
        yield from _first(
            f"{party_label(self._owners[balance.account], self._names)} holds "
            f"{self._units.text(balance.amount, balance.asset)} in {balance.account}"
            + (f", frozen by {balance.frozen_by}" if balance.frozen_by else "")
            for balance in shown
        )
        totals = Counter[tuple[str, str]]()
        for balance in held:
            totals[balance.asset, balance.partition] += balance.amount
        for (asset, partition), total in totals.items():
            yield f"in all, {self._units.text(total, asset)} is {partition}"

    def _holiday_sentences(self) -> Iterator[str]:
        first, calendar = self._genesis.first_business_day, self._genesis.closed
        days = sorted(
            day for day in calendar.holidays if day >= first and not calendar.is_weekend(day)
        )
        closed = (f"the market is closed on {day:%A} {day}" for day in days)
        return _first(closed, "first holidays from the run's start:")

    def _bid_sentences(self, auction: Auction) -> Iterator[str]:
        bids = list(auction.placed_bids(self._context))
        yield from _first(
            f"{party_label(dealer, self._names)} bids for "
            f"{self._units.text(bid.amount, auction.series)} {_rate_or_price_text(bid)}"
            for dealer, bid in bids
        )
        totals = Counter[str]()
        for _, bid in bids:
            is_quoted = (bid.price_e4, bid.rate_e4) != (None, None)
            totals["competitive" if is_quoted else "non-competitive"] += bid.amount
        for how, total in totals.items():
            yield f"in all, the {how} bids are for {self._units.text(total, auction.series)}"

    def _log(self, log: Log, index: int) -> Iterator[str]:
        planned = list(log.transactions(replace(self._context, index=index)))
        first = self._genesis.first_business_day
        yield from _first(
            f"{self._action(body)} at {_format_time_of_day(row.time)} on {row.date or first}"
            + (f", to settle on {row.settlement_date}" if row.settlement_date else "")
            + (f", to expire at {_format_time_of_day(row.deadline)}" if row.deadline else "")
            + (f" on {row.deadline_date}" if row.deadline_date else "")
            for row, body in planned
        )
        yield from self._total_sentences(body for _, body in planned)

    def _step_sentences(self, script: Script) -> Iterator[str]:
        planned, clock = list(script.transactions(self._context)), clock_of(self._scenario)
        yield from _first(
            f"at {clock.at(step.at)}, {self._step(step.from_, body)}" for step, body in planned
        )
        yield from self._total_sentences(body for _, body in planned)

    def _step(self, sender: str, body: tx.Body) -> str:
        self._subjects.learn(body)
        name = party_label(sender, self._names)
        return transaction_line(sender, body, self._subjects, is_accepted=False, name=name)

    def _action(self, body: tx.Body) -> str:
        """Describes a transaction of a payment log, like "bank-a pays bank-b 100.00 PKR"."""
        # A leg is one movement of an asset. A sale has a second leg, its payment.
        leg, *payment = body.legs()
        giver, taker = self._holder(leg.source), self._holder(leg.target)
        moved = self._units.text(leg.amount.amount, leg.amount.asset)
        if payment:
            cost = self._units.text(payment[0].amount.amount, payment[0].amount.asset)
            return f"{giver} sells {taker} {moved} for {cost}"
        return f"{giver} {self._verb(leg.amount.asset)} {taker} {moved}"

    def _total_sentences(self, bodies: Iterable[tx.Body]) -> Iterator[str]:
        """Yields the total moved of each asset, and what its busiest parties give and receive."""
        given, received = (defaultdict[str, Counter[str]](Counter) for _ in range(2))
        transfers = (
            body for body in bodies if tx.deal_kind(body) in ("transfer", "payment", "trade")
        )
        for leg in (leg for body in transfers for leg in body.legs()):
            given[leg.amount.asset][self._holder(leg.source)] += leg.amount.amount
            received[leg.amount.asset][self._holder(leg.target)] += leg.amount.amount
        for asset, givers in given.items():
            turnover = givers + received[asset]
            count = len(turnover)
            busiest = f"; the busiest of {count:,} parties" if count > MAX_SHOWN else ""
            yield f"in all, {self._units.text(givers.total(), asset)} moves{busiest}:"
            for party, _ in turnover.most_common(MAX_SHOWN):
                out = self._format_amount(givers[party], asset)
                in_ = self._format_amount(received[asset][party], asset)
                verb = "delivers" if asset in self._units.series else "pays"
                yield f"  {party} {verb} {out} and receives {in_}"

    def _verb(self, asset: str) -> str:
        return "delivers to" if asset in self._units.series else "pays"

    def _holder(self, account: str) -> str:
        """Names the account's owner if it is their usual cash or bond account, else the account."""
        owner = self._owners.get(account, account)
        is_usual = account in (account_id(owner, "cash"), account_id(owner, "bonds"))
        return party_label(owner if is_usual else account, self._names)

    def _format_amount(self, minor: int, asset: str) -> str:
        """Formats an amount; for a series of securities, in its currency and without its name."""
        return self._units.text(minor, self._units.series.get(asset) or asset)


def _first(sentences: Iterable[str], heading: str = "first rows, as understood:") -> Iterator[str]:
    """The first few sentences below a heading; nothing if there are none."""
    if shown := [f"  {sentence}" for sentence in islice(sentences, MAX_SHOWN)]:
        yield from (heading, *shown)


def _latency_sentences(latency: MatrixLatency) -> Iterator[str]:
    matrix, _ = own_matrix(latency)
    return _first(
        f"a message from {pair.from_} to {pair.to} takes "
        f"{seconds(matrix.one_way_us(pair.from_, pair.to))} one way"
        for pair in latency.pairs
    )


def _format_time_of_day(time: str) -> str:
    """A log's time of day, without seconds if they are zero."""
    return time[:5] + time[5:].removesuffix(":00")


def _rate_or_price_text(bid: tx.Bid) -> str:
    """Words a bid's rate or price. Fields ending in ``_e4`` count ten-thousandths."""
    if bid.rate_e4 is not None:
        return f"at a rate of {Decimal(bid.rate_e4) / 10_000} %"
    if bid.price_e4 is not None:
        return f"at a price of {Decimal(bid.price_e4) / 10_000}"
    return f"non-competitively, for {bid.securities_account}"

"""``Source``: a stored chain with what is needed to show it, such as names, units and dates.

The pages of the block explorer, such as those of a block or an account, all read from a ``Source``.
The chain comes from a simulated run, from a validator's folder, or from a *collected* run, which
merges the records of a deployment's real validators. Its folder may also have a *trace* (a log of
events) and a summary. A block time is in microseconds since the start of the run or deployment.

The terms of series, licences, names and business days are read from the ledger's state. Runs of
releases before 0.12.0 didn't store all of them.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import date, datetime
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from threading import RLock
from typing import Final, NamedTuple

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse import traced
from chainsim.chain.browse.days import Days
from chainsim.chain.browse.deal_prices import DealPrices
from chainsim.chain.browse.token_values import (
    TokenValue,
    prices_in_scenario,
    stored_prices,
    token_value,
)
from chainsim.chain.browse.trades import TradeLog, stored_trades
from chainsim.chain.browse.values import Amount
from chainsim.chain.database import Database, open_database
from chainsim.chain.lookup import HeaderRow, ReceiptRow, RequestRow
from chainsim.chain.origin import Origin, read_origin
from chainsim.chain.schema import NO_LEDGER
from chainsim.chain.state import LedgerState, NoState, read_state
from chainsim.chain.truncation import truncate
from chainsim.results.storage import run_folder
from chainsim.results.values.fork import Fork
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import fork_headline, scope_with_holders
from chainsim.support.text.amounts import Units, unit_of
from chainsim.support.text.deals import to_major_units
from chainsim.support.text.moments import Clock
from chainsim.support.text.prose import sentences
from chainsim.support.text.subjects import DEFINING, Subjects
from consensus.declaration import Declaration
from consensus.declaring.lookup import built_in_declaration
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.outcomes.current_prices import CurrentPrices
from nodes.ledger.rules import RuleSet
from nodes.ledger.store import kinds
from nodes.ledger.values.records import UNKNOWN_COUNTRY, Party, Series
from scenarios.syntax.party_names import name_key
from scenarios.tables.genesis_spec import plain_role
from scenarios.values.units import CLOCK_DAY_US, UnitError

_DAMAGE: Final = (msgspec.MsgspecError, LookupError, TypeError, ValueError, OverflowError)
"""The errors that values of the wrong type or form in a database lead to."""
_HORIZON_US: Final = 100 * 365 * CLOCK_DAY_US
"""About a century. A time beyond it, which a sender may state as a deadline, gets no date."""


class Present(NamedTuple):
    """The facts that pages need from a running simulation, which has no summary yet."""

    at_us: int
    clock: Clock
    fork: Fork | None
    node_labels: Mapping[str, str]
    """Node id -> the display name that the scenario gives the node, or an empty string."""
    stated_prices: Mapping[str, Decimal] = {}
    """The ``price`` of each series that states one in the scenario."""


class Source:
    """A run's or a validator's chain. Its properties query the database lazily, so use them only
    inside ``with source.reading():``."""

    database: Database

    def __init__(
        self,
        path: Path,
        name: str,
        old_genesis: Callable[[], Genesis],
        summary: RunSummary | None = None,
        began_us: int | None = None,
        damage: Sequence[str] = (),
        present: Present | None = None,
        as_of: LedgerState | None = None,
        code_doubts: Callable[[Genesis], str] | None = None,
    ) -> None:
        """``path`` is the database. ``old_genesis`` supplies the genesis if the database has none.

        For a deployment, ``began_us`` is the block time 0 in microseconds since 1970, and
        ``damage`` describes the validator's damaged files. ``present`` is given for a simulation
        that is still running. ``as_of`` is the ledger's state after some block, and makes the chain
        end there. ``code_doubts`` is as in an ``Origin``.
        """
        self.as_of: Final = as_of
        self._damage: Final = damage
        self._code_doubts: Final = code_doubts
        self.name: Final = name
        self.summary: Final = summary
        self.present: Final = present
        self.trace: Final = path.with_name(run_folder.TRACE)
        self.is_collected: Final = path.with_name(run_folder.GENESIS).is_file()
        """Whether this is a collected run. Its trace and its blocks count from different times."""
        self.is_deployed: Final = self.is_collected or began_us is not None
        """Whether real validators made the chain."""
        self._path: Final = path
        self._old_genesis: Final = old_genesis
        self._began_us: Final = began_us
        self._lock: Final = RLock()
        self._is_open = False

    def ending_with(self, state: LedgerState) -> Source:
        """The same chain without the blocks that came after the ledger had this state."""
        run = self.summary, self._began_us, self._damage, self.present
        return Source(self._path, self.name, self._old_genesis, *run, state, self._code_doubts)

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Keeps ``database`` open. Nested uses share the connection. Raises ``Unreadable``."""
        with self._lock:
            if self._is_open:
                yield
                return
            # A run with a ``schedule`` tests consensus without a ledger. Release 0.9.0 stored no
            # database for such a run.
            path = None if self.summary and self.summary.schedule else self._path
            with open_database(path, *_DAMAGE, check=None) as self.database:
                if self.as_of:
                    truncate(self.database, self.as_of)
                self._is_open = True
                try:
                    yield
                finally:
                    self._is_open = False

    @cached_property
    def origin(self) -> Origin | None:
        """The stored genesis, protocol and signature scheme; None for an earlier release."""
        origin = read_origin(self.database)
        return origin and msgspec.structs.replace(origin, code_doubts=self._code_doubts)

    @cached_property
    def genesis(self) -> Genesis:
        return self.origin.genesis if self.origin else self._old_genesis()

    @cached_property
    def _state(self) -> LedgerState | NoState:
        try:
            return self.as_of or read_state(self.database, self.origin)
        except NoState as reason:
            return reason

    @property
    def state(self) -> LedgerState | None:
        """The state after the last block; None if it is unknown. Getting it may mean executing the
        whole chain, so pages that merely list blocks or transactions avoid it."""
        return None if isinstance(self._state, NoState) else self._state

    @property
    def state_notes(self) -> tuple[str, ...]:
        """``notes``, plus a note if the state is unknown; for the pages that show the state."""
        if self.state:
            return self.notes
        lack = f"The ledger's state is unknown, because {self._state}."
        return (*self.notes, f"{lack} Licences and later changes of terms are not shown.")

    @cached_property
    def protocol(self) -> Declaration | None:
        """The declaration of a built-in protocol. A user's protocol is never imported."""
        described = self.origin or self.summary
        return built_in_declaration(described.protocol) if described else None

    @property
    def view_word(self) -> str:
        """The protocol's name for a view, such as round or term."""
        return self.protocol.words.get("view", "view") if self.protocol else "view"

    @cached_property
    def headers(self) -> dict[int, HeaderRow]:
        return lookup.headers(self.database)

    @cached_property
    def height(self) -> int:
        return max(self.headers, default=0)

    @property
    def end_us(self) -> int:
        """The latest block time up to which the chain is known."""
        if self.as_of:
            return self._last_block_us
        if self.present:
            return self.present.at_us
        if self.summary and not self.is_collected:
            return max(self.summary.virtual_time_us, self._last_block_us)
        return self._last_block_us

    @property
    def _last_block_us(self) -> int:
        return self.headers[self.height].time_us if self.headers else 0

    @cached_property
    def log_references(self) -> dict[tuple[int, int], str]:
        """(height, position) of a transaction -> its reference in the user's log of payments. Empty
        if the run didn't replay such a log."""
        if not self.database.columns("log"):
            return {}
        rows = self.database.rows("log", ("height", "position", "reference"))
        return {(height, position): reference for height, position, reference in rows}

    @property
    def missing_blocks(self) -> int:
        return self.height - len(self.headers)

    @cached_property
    def notes(self) -> tuple[str, ...]:
        """The caveats that apply to everything in this chain, such as a fork or missing blocks."""
        notes, summary = [], self.summary
        run = summary or self.present
        if self.as_of:
            notes.append(f"as of block {self.height:,}, at {self.moment_text(self.end_us)}")
        if run is None and self._began_us is None:
            notes.append(f"without a readable {run_folder.SUMMARY}, forks and faults are unknown")
        elif summary and summary.schedule:
            notes.append(f"there are no blocks, because {NO_LEDGER}")
        elif run and run.fork and not (self.as_of and self.height < run.fork.height):
            where = scope_with_holders(run.fork)
            notes.append(f"{fork_headline(run.fork)}. This shows it {where}")
        elif summary and summary.has_unrecorded_fork:
            notes.append("the ledger forked, and this run did not record which branch it stored")
        if self.missing_blocks:
            notes.append(
                f"this copy lacks {self.missing_blocks:,} of {self.height:,} blocks. Their "
                "transactions are not shown, and opening balances include their effects"
            )
        notes += (f"warning: {damage}" for damage in self._damage)
        if self.origin and (hint := self.origin.later_release):
            notes.append(f"warning: the stored genesis doesn't have this chain's hash{hint}")
        return tuple(sentences([note]) for note in notes)

    @cached_property
    def _definitions(self) -> list[ReceiptRow]:
        """The accepted transactions that create something, such as a party, account or trade."""
        return lookup.accepted(self.database, {*DEFINING, "DVP_PROPOSE", "PARTY_REGISTER"})

    @property
    def _state_after_gap(self) -> LedgerState | None:
        """The state if blocks are missing, else None. With all blocks, names, owners and series can
        be read from the receipts, which is cheaper than computing the state."""
        return self.state if self.missing_blocks else None

    @cached_property
    def subjects(self) -> Subjects:
        """The owners of accounts and the units of assets, with which transactions are described."""
        subjects = Subjects.of(self.genesis)
        if state := self._state_after_gap:
            units = {id_: unit_of(series) for id_, series in self.assets.items() if series}
            owners = {
                account.id: account.owner for account in state.entries(kinds.ACCOUNT).values()
            }
            subjects = Subjects(Units(units, subjects.units.decimals), owners, subjects.home)
        for receipt in self._definitions:
            subjects.learn(receipt.body)
        return subjects

    @cached_property
    def _registered_parties(self) -> list[Party | tx.PartyRegister]:
        if state := self._state_after_gap:
            return list(state.entries(kinds.PARTY).values())
        later = (row.body for row in self._definitions if isinstance(row.body, tx.PartyRegister))
        return [*self.genesis.parties, *later]

    @cached_property
    def parties(self) -> dict[str, str]:
        """Party id -> its full name, or "" if it has none."""
        names = {validator.id: "" for validator in self.genesis.validators}
        names |= {party.id: party.name for party in self._registered_parties}
        # A validator without a name gets its label from the scenario. Labels aren't signed, so one
        # is ignored if it could be mistaken for another party's name or id.
        taken = {name_key(name) for name in names.values() if name}
        for node, label in self._node_labels.items():
            key = name_key(label)
            is_free = key not in taken and (key == node or key not in names)
            if is_free and names.get(node) == "":
                names[node] = label
        return names

    @property
    def _node_labels(self) -> Mapping[str, str]:
        """Node id -> its display name, which only the scenario of a run knows."""
        if self.summary:
            return {node.id: node.name for node in self.summary.nodes}
        return self.present.node_labels if self.present else {}

    @cached_property
    def roles(self) -> dict[str, str]:
        """The role of every party, as a scenario names it."""
        return {party.id: plain_role(party.role) for party in self._registered_parties}

    @cached_property
    def countries(self) -> dict[str, str]:
        """The country of every party that has one."""
        return {
            party.id: party.country
            for party in self._registered_parties
            if party.country != UNKNOWN_COUNTRY
        }

    def is_shadowed(self, account: str) -> bool:
        """Whether an account has the same id as a party other than its owner."""
        return account in self.parties and self.subjects.owners.get(account, account) != account

    def party_target(self, party: str) -> str:
        """The target of a link to a party's page. "account ID" finds a party too, unless another
        party's account has that id."""
        return f"party {party}" if self.is_shadowed(party) else f"account {party}"

    @cached_property
    def assets(self) -> dict[str, Series | None]:
        """Every series with its terms as they were defined, and then every currency."""
        assets: dict[str, Series | None] = {series.id: series for series in self.genesis.series}
        for receipt in self._definitions:
            if isinstance(receipt.body, tx.SeriesDefine):
                assets[receipt.body.id] = series_from_body(receipt.body)
        if state := self._state_after_gap:
            assets |= {series.id: series for series in state.entries(kinds.SERIES).values()}
        return assets | dict.fromkeys(self.genesis.currencies)

    def amount(self, minor: int, asset: str) -> Amount:
        return Amount(minor, to_major_units(minor, asset, self.subjects.units), asset)

    @cached_property
    def stated_prices(self) -> Mapping[str, Decimal] | None:
        """The series' opening prices, if only the run's scenario has them, as it does before rules
        version 13. None if that scenario can't be read."""
        if self.present:
            return self.present.stated_prices
        genesis, has_scenario = self.genesis, self._began_us is None
        if RuleSet(genesis.rules_version).market_prices or not (genesis.series and has_scenario):
            return {}
        return prices_in_scenario(self._path.with_name(run_folder.SCENARIO))

    @cached_property
    def _prices(self) -> CurrentPrices | None:
        if self.missing_blocks or self.stated_prices is None:
            return None
        return stored_prices(self.database, self.genesis, self.stated_prices)

    @cached_property
    def trades(self) -> TradeLog:
        """The trades of tokens; none if the state is unknown."""
        if self.state is None:
            return TradeLog(self.deal_prices)
        return stored_trades(self.database, self.state)

    @cached_property
    def deal_prices(self) -> DealPrices:
        return DealPrices.of_stored(self.database, self.genesis)

    def latest_terms(self, asset: str) -> Series | None:
        """A series with the rates that were set since its definition; None for cash."""
        defined = self.assets.get(asset)
        return self.state.get(kinds.SERIES, asset) if defined and self.state else defined

    def value(self, minor: int, asset: str) -> TokenValue | None:
        """Values a quantity of a series after the last block. Returns None for cash, and if the
        prices are unknown, for example because blocks are missing."""
        if self.assets.get(asset) is None or self._prices is None:
            return None
        return token_value(self._prices, self.amount(minor, asset), self.genesis.currency)

    def amounts(self, parts: Mapping[str, int], asset: str) -> dict[str, Amount]:
        """Converts the parts of a balance, by name, to amounts, and omits those that are zero."""
        return {name: self.amount(minor, asset) for name, minor in parts.items() if minor}

    @cached_property
    def requests(self) -> list[RequestRow]:
        """The clients' records of their requests, except those planned for after the run's end."""
        if self.database.columns("requests"):
            rows = map(RequestRow._make, self.database.rows("requests", RequestRow._fields))
            return [row for row in rows if row.outcome != "not-due"]
        # The databases of the first releases have no such table, so read the trace instead.
        return [] if self.as_of else traced.requests(self.trace)

    @cached_property
    def request_of(self) -> dict[str | None, RequestRow]:
        """The requests that were sent, by their hash."""
        return {request.digest: request for request in self.requests if request.digest}

    def executed_us(self, height: int) -> int | None:
        """The time at which a block was first executed; None if it is unknown. The time in its
        header may be much earlier, from before an outage."""
        for receipt in lookup.receipts(self.database, height=height):
            request = self.request_of.get(receipt.digest)
            if request and request.executed_us is not None and request.code == receipt.code:
                return request.executed_us
        return None if self.is_collected else self.headers[height].time_us

    @cached_property
    def _trace_began_us(self) -> int | None:
        """The time 0 of the trace, in microseconds since 1970; None for a simulation."""
        if self.is_collected and "from_at" in self.database.columns("service"):
            # A row has the same moment both as a time of the trace and as a time stamp.
            for at_us, stamp in self.database.rows("service", ("from_us", "from_at")):
                if stamp and " " in stamp:  # early releases stored only a date, or nothing
                    return round(datetime.fromisoformat(stamp).timestamp() * 10**6) - int(at_us)
        return self._began_us

    def moment(self, at_us: int, *, is_traced: bool = False) -> tuple[str, str]:
        """Formats a block time, or a time in the trace if ``is_traced``, as (date, time). The date
        may be empty, and the time is exact to the millisecond."""
        if not 0 <= at_us < _HORIZON_US:
            return "", f"{at_us // 10**6:,} s"
        began_us = self._trace_began_us if is_traced else self._began_us
        # Real validators have real dates. ``[:-3]`` cuts microseconds to milliseconds.
        if began_us is not None:
            real = datetime.fromtimestamp((began_us + at_us) / 10**6).astimezone()
            return f"{real:%A %Y-%m-%d}", f"{real:%H:%M:%S.%f}"[:-3]
        # A simulation has times of day only if its days last 24 hours (``is_real``).
        day = self._days.date_text(at_us, max(self.end_us, self._last_block_us))
        if self._days.clock.is_real:
            return day, self._days.clock.time(at_us, exact=True)[:-3]
        if is_traced and self.is_collected:  # such a time can't be compared with a block's
            day = ""
        return day, f"{at_us // 1000 / 1000:,.3f} s"

    def moment_text(self, at_us: int) -> str:
        """A block time with its date, if it has one."""
        day, time = self.moment(at_us)
        return f"{time} on {day}" if day else time

    def date(self, at_us: int) -> date | None:
        """The date that ``moment`` gives a block time; None if the chain has no dates."""
        if self._began_us is not None:
            return datetime.fromtimestamp((self._began_us + at_us) / 10**6).astimezone().date()
        return self._days.date(at_us, self.end_us)

    def time_of(self, local: datetime) -> int:
        """The block time at a local date and time. Raises ``UnitError``."""
        if self._began_us is not None:
            return round(local.timestamp() * 10**6) - self._began_us
        if self._days.clock.first is None:
            raise UnitError("its times of day are unknown; expected a date, or a time like 90s")
        return self._days.clock.timetable.time_of(local)

    @cached_property
    def _days(self) -> Days:
        run = self.summary or self.present
        planned = run.clock if run and not self.is_collected else Clock()
        return Days(self.database, self.genesis, planned)

"""Turns the database of a run, ``chain.sqlite``, into the tables of ``chainsim.Run``.

Each amount appears in two columns. ``_minor`` is an integer in the smallest unit, such as cents.
``_major`` is an exact ``Decimal`` in whole units: for a security its face value, and for a
commodity or an unknown asset None. A *partition* is a part of a balance, such as the free one.
"""

import datetime
from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from typing import Final

import msgspec

from chainsim.api.table import Table
from chainsim.chain import queries
from chainsim.chain.database import Database, open_database
from chainsim.chain.freezes import balances_with_freezes
from chainsim.chain.schema import Row
from chainsim.results.tables.log_table import LogLine
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import Refused
from consensus.declaring.lookup import without_users_code
from nodes.ledger.conventions.currencies import COMMODITY_UNITS, PKR, PLAIN_UNITS, USD
from nodes.ledger.genesis import Genesis
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.values.money import decimal_places_of

_AMOUNT: Final = ("amount_minor", "amount_major")
_PARTY_DAY: Final = ("date", "party", "currency")


class Ledger:
    """The tables of one stored chain. Each method raises ``Refused`` if it can't be read."""

    def __init__(self, path: Path, scenario: Scenario) -> None:
        # A run of the protocol alone has empty tables; release 0.9.0 stored no file for them.
        self._path: Final = path if scenario.schedule is None else None
        self._scenario: Final = scenario

    def transactions(self) -> Table:
        """One row per ordered transaction, accepted or refused."""
        head = ("height", "position", "time_us", "sender", "number", "type", "code", "detail")
        rows = self._read(queries.transactions)
        return Table.of(
            (*head, "source", "target", "asset", *_AMOUNT, "digest", "body"),
            ((*row, *self._payment_cells(body), digest, body) for *row, digest, body in rows),
        )

    def postings(self) -> Table:
        """One row per change of a balance."""
        head = ("height", "position", "time_us", "type", "account", "asset", "partition")
        rows = self._read(queries.postings)
        return Table.of(
            (*head, "delta_minor", "delta_major"),
            # A row ends with (asset, partition, change).
            ((*row[:-1], *self._amount(row[-1], row[-3])) for row in rows),
        )

    def balances(self) -> Table:
        """One row per account, asset and partition whose final balance isn't zero."""
        rows = self._read(balances_with_freezes)
        return Table.of(
            ("account", "asset", "partition", *_AMOUNT, "freeze", "country"),
            # A row is (account, asset, partition, amount, freeze, country).
            ((*row[:3], *self._amount(row[3], row[1]), *row[4:]) for row in rows),
        )

    def obligations(self) -> Table:
        """One row per amount that one account owed another."""
        head = ("kind", "series", "reference", "debtor", "creditor")
        tail: tuple[str, ...] = ("due_us", "outcome", "ended_us", "late_us", "late_hours", "reason")
        tail += ("planned_us", "delay_us", "planned_at", "ended_at")
        stored = self.table(
            "obligations",
            (*head, "amount", "currency", "quantity", "due_date", *tail, "tax", "net", "unit"),
        )
        rows = zip(*stored.values(), strict=True)

        def converted() -> Iterator[tuple[object, ...]]:
            for row in rows:
                amount, currency, quantity, due, *rest, tax, net, unit = row[len(head) :]
                cash = (*self._amount(amount, currency), currency)
                day = due and datetime.date.fromisoformat(due)
                split = (*self._amount(tax, currency), *self._amount(net, currency))
                # ``quantity`` counts a commodity's unit, or else the face value of a security.
                places = (
                    decimal_places_of(unit, {})
                    if unit in COMMODITY_UNITS
                    else self._decimal_places.get(unit)
                )
                major = None if places is None else Decimal(f"{quantity}E-{places}")
                yield (*row[: len(head)], *cash, quantity, day, *rest, *split, major, unit)

        middle = (*_AMOUNT, "currency", "quantity_minor", "due_date")
        last = ("tax_minor", "tax_major", "net_minor", "net_major", "quantity_major", "unit")
        return Table.of((*head, *middle, *tail, *last), converted())

    def settlements(self) -> Table:
        """One row per movement of value; a payment to many holders has a row for each."""
        stored = self.table("settlements")
        # Releases without this column had no urgent payments.
        stored["urgent"] = [bool(flag) for flag in stored.get("urgent", [0] * len(stored))]
        cash, delivered = stored["currency"], stored["delivery_asset"]
        # A value is in the currency of the cash leg or, without one, in the security's own unit.
        valued = [
            currency or series for currency, series in zip(cash, stored["series"], strict=True)
        ]
        return self._with_units(
            stored, amount=cash, quantity=delivered, tax=cash, baseline_value=valued
        )

    def liquidity(self) -> Table:
        """One row per day, party and currency with a net debit."""
        columns = (*_PARTY_DAY, "used", "baseline_used", "lower_bound", "upper_bound")
        return self._daily(self.table("liquidity", columns))

    def credit(self) -> Table:
        """One row per day, bank and currency with credit. A run without any stores no table."""
        if self._columns("credit"):
            return self._daily(self.table("credit"))
        return self._daily(Table.of((*_PARTY_DAY, "line", "peak_use", "overnight"), ()))

    def programme_history(self, summary: RunSummary) -> Table:
        """One row per day and outstanding token. The run's ``summary`` has its calendar."""
        from chainsim.chain.browse.programme_history import history_in
        from chainsim.chain.browse.source import Source
        from chainsim.chain.token_days import TokenDay

        rows: list[TokenDay] = []
        decimals: dict[str, int] = {}
        if self._path:
            source = Source(self._path, summary.scenario, self._genesis, summary)
            with source.reading():
                if source.origin is None:
                    raise not_recorded_error("programme_history")
                if (history := history_in(source)) is None:
                    raise Refused(
                        " ".join(("this run has no programme_history.", *source.state_notes))
                    )
                rows, decimals = history.rows(), dict(source.genesis.decimals)

        def amount(minor: int | None, unit: str) -> tuple[int | None, Decimal | None]:
            places = decimal_places_of(unit, decimals)
            return minor, None if minor is None else Decimal(f"{minor}E-{places}")

        table = Table()
        for name in TokenDay._fields:
            if name == "outstanding":
                amounts = [amount(row.outstanding, row.unit) for row in rows]
            elif name in ("cap_used", "market_value", "peak_market_value"):
                amounts = [amount(getattr(row, name), USD) for row in rows]
            else:
                table[name] = [getattr(row, name) for row in rows]
                continue
            table[f"{name}_minor"] = [minor for minor, _ in amounts]
            table[f"{name}_major"] = [major for _, major in amounts]
        return table

    def _daily(self, stored: Table) -> Table:
        """Converts a table of amounts by day, party and currency."""
        amounts = [column for column in stored if column not in _PARTY_DAY]
        stored["date"] = [day and _parse_local_date(day) for day in stored["date"]]
        return self._with_units(stored, **dict.fromkeys(amounts, stored["currency"]))

    def _with_units(self, stored: Table, **assets: Sequence[str]) -> Table:
        """Splits the named columns into minor and major units, given the asset of each row."""
        table = Table()
        for name, column in stored.items():
            if name in assets:
                amounts = list(map(self._amount, column, assets[name]))
                table[f"{name}_minor"] = [minor for minor, _ in amounts]
                table[f"{name}_major"] = [major for _, major in amounts]
            else:
                table[name] = column
        return table

    def table(self, name: str, columns: Sequence[str] = ()) -> Table:
        """Reads a stored table, or only its ``columns``; a column that an older database lacks is
        empty. Dates and local times become ``datetime`` objects."""
        stored = self._columns(name)
        if not stored:
            raise not_recorded_error(name)
        table = Table.of(columns or stored, self._rows(name, columns))
        for column in [heading for heading in table if heading.endswith("_at")]:
            table[column] = [stamp and _parse_local_date(stamp) for stamp in table[column]]
        return table

    def log(self) -> Table:
        """The rows of the user's payment log that the run replayed; empty if it replayed none."""
        fields = LogLine.__struct_fields__
        cash, face = fields.index("amount"), fields.index("quantity")
        quantity = ("quantity_minor", "quantity_major")
        # The cash amount and the face amount are each followed by their asset. Both are split into
        # minor and major units, and the third field becomes a date.
        rows = self._rows("log", fields) if self._columns("log") else ()
        return Table.of(
            (*fields[:cash], *_AMOUNT, "currency", *quantity, *fields[face + 1 :]),
            (
                (
                    *row[:2],
                    datetime.date.fromisoformat(row[2]),
                    *row[3:cash],
                    *self._amount(row[cash], row[cash + 1]),
                    row[cash + 1],
                    *self._amount(row[face], row[face + 1]),
                    *row[face + 1 :],
                )
                for row in rows
            ),
        )

    def _read[T](self, query: Callable[[Database], Iterable[T]]) -> list[T]:
        with open_database(self._path) as database:
            return list(query(database))

    def _columns(self, table: str) -> list[str]:
        return self._read(lambda database: database.columns(table))

    def _rows(self, table: str, columns: Sequence[str] = ()) -> list[Row]:
        return self._read(lambda database: database.rows(table, columns))

    def _payment_cells(self, content: str) -> tuple[object, ...]:
        """Extracts (source, target, asset, minor units, major units) from a transaction's body."""
        try:
            body = queries.decoded_body(content)
        except msgspec.MsgspecError, RecursionError:
            body = {}
        sides = (
            account if isinstance(account := body.get(key), str) else None
            for key in ("source", "target")
        )
        match body.get("amount"):
            case {"asset": str(asset), "amount": int(minor)} if not isinstance(minor, bool):
                return (*sides, asset, *self._amount(minor, asset))
        return (*sides, None, None, None)

    def _amount(self, minor: int | str | None, asset: str) -> tuple[int | None, Decimal | None]:
        """Converts a stored amount (text if it exceeds 64 bits) to minor and major units."""
        if minor is None:
            return None, None
        places = self._decimal_places.get(asset)
        return int(minor), None if places is None else Decimal(f"{minor}E-{places}")

    def home_currency(self) -> str:
        """The currency of amounts that name none."""
        return self._genesis().currency

    def _genesis(self) -> Genesis:
        with without_users_code():  # parties and units don't depend on the protocol
            return make_genesis(self._scenario, Keys(self._scenario.seed, "fast"))

    @cached_property
    def _decimal_places(self) -> dict[str, int]:
        """The decimal places of each currency and token, and of each security's face value."""
        genesis = self._genesis()
        series = [(spec.id, spec.instrument, spec.currency) for spec in genesis.series]
        # Add the series that transactions defined after the genesis.
        for body in self._read(queries.defined_series):
            series.append((body["id"], body["instrument"], body.get("currency", PKR)))
        units = {code: code for code in genesis.currencies}
        units |= {name: code for name, kind, code in series if kind != "commodity"}
        units |= {spec.id: PLAIN_UNITS for spec in genesis.series if spec.is_token}
        return {
            asset: decimal_places_of(code, dict(genesis.decimals)) for asset, code in units.items()
        }


def _parse_local_date(stamp: str) -> datetime.date:
    """Parses a stored local date, or a date with a time."""
    return (datetime.datetime if " " in stamp else datetime.date).fromisoformat(stamp)


def not_recorded_error(what: str) -> Refused:
    """The error for a table that is missing because an earlier version stored the run."""
    return Refused(
        f"this run has no {what}, because an earlier version of chainsim recorded it; "
        "chainsim.run(run.scenario) runs it again"
    )

"""Reads a log of payments and trades, as an RTGS system or a securities depository exports it."""

from __future__ import annotations

import datetime
from collections import Counter
from decimal import Decimal
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.calendar import SATURDAY
from nodes.ledger.records import MAX_AMOUNT
from scenarios.errors import quoted
from scenarios.files import names, table
from scenarios.files.amounts import UNIT_COLUMN, money
from scenarios.files.clock_times import HEADER_ZONES, ClockTimes
from scenarios.files.follow_ups import PRICES
from scenarios.files.header import Column, find
from scenarios.files.meanings import commonest
from scenarios.files.money_words import MONEY
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading
from scenarios.files.quotes import PERCENT, factor_of, unknown_word
from scenarios.files.records import Entry, Record, Table
from scenarios.files.remedies import converted
from scenarios.files.sheets import FileError, Remedy, Sheet, same, words
from scenarios.files.statements import WAYS, by_way, check_signs, is_debit, signs_needed
from scenarios.files.summary import listed
from scenarios.files.unused import account_for, refuse_contradictions
from scenarios.units import parse_amount
from scenarios.workload.log_lookup import plain_name

SIZE: Final = 20
"""A log may have this many times the rows and cells of other files."""


def _named(*stems: str) -> tuple[str, ...]:
    ends = ("", " id", " name", " bic", " lei", " bank", " participant", " account")
    return tuple(stem + end for stem in stems for end in ends)


_NEUTRAL: Final = _named("from", "source", "sender", "sending", "transfer from")
"""Headers of the column of the paying or delivering party, for cash and securities alike."""
_OWN: Final = _named("party", "participant", "member")
"""Headers of a party column that doesn't show whether the party pays or receives."""
_SELLERS: Final = _named("seller", "selling", "deliverer", "delivering")
_DELIVERS: Final = frozenset((*_NEUTRAL, *_OWN, *_SELLERS))
"""Headers of a ``from`` column that is the seller in a trade."""
_SIDES: Final = {
    "from": (*_NEUTRAL, *_named("payer", "debtor", "debit", "originator")),
    "to": _named("to", "target", "destination", "receiver", "receiving", "recipient", "payee",
                 "creditor", "credit", "beneficiary", "transfer to"),
}  # fmt: skip
"""Headers that show the direction of a payment."""
_DIRECTIONS: Final = ("side", "buy sell", "direction", "dr cr", "debit credit")
_TIMES: Final = (
    "time", "timestamp", "time stamp", "datetime", "date time", "at", "entry time", "trade time",
    "submission time", "settlement time", "execution time", "payment time", "transaction time",
    "submitted", "submitted at", "created at", "settled at",
)  # fmt: skip

COLUMNS: Final = (
    Column("time", _TIMES, units=(*HEADER_ZONES, "local")),
    Column("from", (*_SIDES["from"], *_OWN), alternative="seller", doubtful=("debit",),
           meaning="pays or delivers; in a statement, its own account"),
    Column("to", (*_SIDES["to"], *_named("counterparty")), alternative="buyer",
           doubtful=("credit",), meaning="receives; in a statement, the other party"),
    Column("amount", ("amount", "value", "payment amount", "settlement amount", "cash amount",
                      "cash", "consideration", "net amount"),
           numeric=True, units=MONEY, alternative="price", summed=True),
    *(Column(key, (), required=False, numeric=True, units=MONEY, replaces="amount", summed=True,
             meaning=f"amounts {key} by from, in a column of their own") for key in WAYS),
    Column("seller", _SELLERS, required=False),
    Column("buyer", _named("buyer", "buying"), required=False),
    Column("side", _DIRECTIONS, required=False, doubtful=_DIRECTIONS,
           meaning='add names = { VALUE = "debit" } where from pays, "credit" where it is paid'),
    Column("quantity", ("quantity", "qty", "nominal", "nominal amount", "nominal value", "face",
                        "face value", "face amount", "par", "par amount", "par value"),
           required=False, numeric=True, units=MONEY, meaning="of securities"),
    Column("price", ("price", "clean price", "dirty price", "trade price"), required=False,
           numeric=True, units=("clean", "dirty", "%", "per", "100", "1000", "unit"),
           meaning="per 100 or per unit"),
    Column("date", ("date", "business date", "business day", "trade date", "transaction date",
                    "payment date"), required=False, replaces="time"),
    Column("settlement_date", ("settlement date", "value date", "settle date", "isd",
                               "intended settlement date"), required=False, replaces="time"),
    Column("zone", ("zone", "time zone", "timezone", "tz", "utc offset"), required=False),
    Column("reference", ("reference", "ref", "id", "trn", "uetr", "end to end id", "message id",
                         *(f"{what} {how}" for what in ("payment", "trade", "transaction", "txn",
                                                        "tx", "instruction")
                           for how in ("id", "ref", "reference", "no", "number"))),
           required=False),
    Column("role", (), required=False),
    *names.ASSET_COLUMNS,
    UNIT_COLUMN,
)  # fmt: skip

_GIVES: Final = frozenset(
    ("s", "sell", "sale", "deli", "deliver", "d", "dr", "debit", "dbit", "out")
)
_TAKES: Final = frozenset(("b", "buy", "rece", "receive", "c", "cr", "credit", "crdt", "in"))


def log(sheets: list[Sheet], options: Reading) -> tuple[list[dict[str, Any]], Table]:
    """Read the ``rows`` of a ``log`` workload. Raises ``FileError``."""
    found = _table(sheets, options)
    reader = _Reader(found, options)
    rows, found = converted(found, reader.row, options)
    if options.rounding:
        rows, found = _without_zeros(rows, found, options)
    reader.summarise(rows)
    names.note_skipped(options)
    ids = _resolve_parties([row[side] for row in rows for side in _SIDES], options)
    for row in rows if ids else ():
        row.update({side: ids[row[side]] for side in _SIDES if row[side] in ids})
    return rows, found


def _resolve_parties(named: list[str], options: Reading) -> dict[str, str]:
    """Add each unknown name as a party with the default role, and two empty accounts. Without
    ``defaults.role``, the workload's validation reports the names instead. Return the ids for
    the names that the genesis lacks, such as those of nodes."""
    directory, role, created = options.directory, options.defaults.get("role"), []
    known = {plain_name(id_) for id_ in directory.accounts}
    for party in directory.parties.values():
        known |= {plain_name(str(party[key])) for key in ("id", "name", "lei") if key in party}
    parties = {name: directory.party(name) for name in dict.fromkeys(named)}
    unknown = [name for name in parties if plain_name(name) not in known]
    ids = {name: id_ for name in unknown if (id_ := parties[name])}
    for name in unknown if role or options.is_trial else ():
        if plain_name(name) in known or directory.party(name) or directory.has_account(name):
            continue
        if not role:
            text = f"unknown party {quoted(name)}; to add all such parties, without funds"
            raise OptionNeeded(text, defaults={"role": "dealer"})
        known.add(plain_name(name))
        created.append(id_ := directory.add_party(name, role))
        for option, usual in (("cash", "cash"), ("securities", "bonds")):
            directory.add_account(f"{id_}/{options.parent.get(option, usual)}", owner=id_)
    what = "new parties, without funds (genesis.balances gives some)"
    names.note_created(what, created, options)
    return ids


def _table(sheets: list[Sheet], options: Reading) -> Table:
    """Read the log's table. The buyer and seller columns also serve as ``from`` and ``to`` if the
    option ``columns`` says so, or if their headers are like "Debtor" and "Creditor"."""
    mapped = options.columns
    pairs = [(side, trader) for side in _SIDES for trader in ("buyer", "seller")]
    shared = {
        s: t for s, t in pairs if s in mapped and same(str(mapped[s]), str(mapped.get(t, "")))
    }
    once = replace(options, columns={key: it for key, it in mapped.items() if key not in shared})
    header = find(sheets, COLUMNS, once)
    keys = {key: n for n, (key, _) in header.places.items()}
    if "time" not in keys and "time" not in options.defaults:
        dates = keys["date" if "date" in keys else "settlement_date"]
        header.places[dates] = "time", ""
    if keys.keys() & WAYS:
        if both := [key for key in ("amount", "side") if key in mapped]:
            text = f"paid and received take the place of the {both[0]}; ignore its column or theirs"
            raise FileError(text, remedy=Remedy.STATED)
        once = replace(once, units={k: it for k, it in once.units.items() if k != "amount"})
    found = by_way(table.read(header, COLUMNS, once, size=SIZE), options)
    headers = found.headers
    for side, trader in pairs:
        if side not in headers and words(headers.get(trader, "")) in _SIDES[side]:
            shared.setdefault(side, trader)
    for side, trader in shared.items():
        headers[side] = headers[trader]
        for record in found.records:
            if trader in record.cells:
                record.cells[side] = record.cells[trader]
    return found


def _without_zeros(
    rows: list[dict[str, Any]], found: Table, options: Reading
) -> tuple[list[dict[str, Any]], Table]:
    """Leave out the payments that are zero after rounding, which the ledger would refuse."""
    pairs, tokens = list(zip(rows, found.records, strict=True)), options.decimals
    zeros = {
        r.line
        for it, r in pairs
        if "quantity" not in it and not parse_amount(it["amount"], tokens).minor
    }
    if len(zeros) == len(rows):
        text = "all amounts round to zero; give their scale with units, or name a token with more "
        raise FileError(
            f'{text}decimals in defaults = {{ currency = "CODE" }}', remedy=Remedy.STATED
        )
    if not zeros:
        return rows, found
    summary = options.summary
    summary.rows = len(rows) - len(zeros)
    summary.totals = {asset: total for asset, total in summary.totals.items() if total}
    summary.note(f"skipped as zero after rounding: line {listed(sorted(zeros))}")
    kept = tuple(record for record in found.records if record.line not in zeros)
    return [row for row, record in pairs if record.line not in zeros], replace(found, records=kept)


class _Reader:
    """Converts the records of one log."""

    def __init__(self, found: Table, options: Reading) -> None:
        self._found: Final = found
        self._options: Final = options
        self._directory: Final = options.directory
        self._times: Final = ClockTimes(found, options)
        self._assets: Final[dict[tuple[object, ...], tuple[str, str]]] = {}
        self._direction = ""
        self._has_sides: Final = self._check_sides()
        refuse_contradictions(found, options, options.currencies[""], "currency", "asset", "unit")
        if "side" in found.headers and not self._has_sides and (sides := found.column("side")):
            found.unread[sides[0].column - 1] = found.headers["side"]
        account_for(found, COLUMNS, options)
        names.refuse_unknown_assets(found, options)
        check_signs(found, options)
        if word := unknown_word(found.units.get("price", ""), {*PERCENT, "clean", "dirty"}):
            cause = f'unknown unit "{word}" of the price'
            options.doubt(cause, f"{PRICES}; for example", units={"price": "clean per 100"})

    def _check_sides(self) -> bool:
        """Whether the ``side`` column says which of a row's two parties pays or delivers."""
        headers, mapped = self._found.headers, self._options.columns
        is_own = words(headers.get("from", "")) in _OWN
        if {"side", *WAYS} & {*mapped, *self._options.defaults} or (is_own and "side" in headers):
            return True
        if is_own and "from" not in mapped and not self._options.negative:
            text = f'"{headers["from"]}" may pay or be paid; if it always pays or delivers'
            raise OptionNeeded(text, columns={"from": headers["from"]})
        return False

    def row(self, record: Record) -> dict[str, Any]:
        row = self._when(record) | self._what(record)
        reference = record.cells.get("reference")
        row["reference"] = _text(reference) if reference else f"line {record.line}"
        row["from"], row["to"] = self._parties(record, has_securities="quantity" in row)
        return row

    def _when(self, record: Record) -> dict[str, Any]:
        cells, times = record.cells, self._times
        stated, due = (
            times.day(cells[k]) if k in cells else None for k in ("date", "settlement_date")
        )
        day, clock = times.moment(record.required("time"), stated or due, cells.get("zone"))
        if day and day.weekday() >= SATURDAY and self._options.weekends:
            day, clock = day + datetime.timedelta(days=7 - day.weekday()), datetime.time()
            self._options.summary.note("rows on weekends are sent as the next Monday begins")
        when: dict[str, Any] = {"time": clock.isoformat()}
        if clock.microsecond:
            when["time"] = when["time"].rstrip("0")
        if day is not None:
            when["date"] = day
            due = due or (stated if times.had_date else None)  # an evening's next business day
            if due and due > day:
                when["settlement_date"] = due
        return when

    def _what(self, record: Record) -> dict[str, Any]:
        """A row's amount, quantity and price."""
        found, options, cells = self._found, self._options, record.cells
        series, code = self._asset(record)
        if "quantity" not in cells:
            if series and "quantity" not in found.headers:
                text = (
                    f"the row names {series}, but no column has its quantity; if the amount is that"
                )
                remedy: dict[str, Any] = {"defaults": {"amount": "0"}}
                remedy = {} if "price" in found.headers else remedy
                header = found.headers.get("amount", "Nominal")
                raise OptionNeeded(text, record.line, columns={"quantity": header}, **remedy)
            paid = money(found, record, options, "amount", code)
            if not options.rounding:
                _check_positive(paid, cells["amount"], options)
            return {"amount": paid}
        if not series:
            first = next(iter(self._directory.series), "SERIES")
            text = f"the row has a quantity, but names no security; if it is {first}"
            raise OptionNeeded(text, record.line, defaults={"asset": first})
        what: dict[str, Any] = {"quantity": money(found, record, options, "quantity", series)}
        _check_positive(what["quantity"], cells["quantity"], options)
        own = options.currencies.get(series, "")
        if "amount" in cells:
            cash = money(found, record, options, "amount", code, own)
            if parse_amount(cash, options.decimals).minor:
                what["amount"] = cash
                self._check_quantity(what, own, record)
        elif "price" in cells:
            if code not in ("", own):
                raise FileError(f"the row is in {code}, but {series} is in {own}", record.line)
            what |= self._price(cells["price"], series)
        return what

    def _asset(self, record: Record) -> tuple[str, str]:
        """A row's series and currency; each is empty if the row doesn't name it."""
        cells = {it: record.cells[it] for it in names.ASSET_KEYS if it in record.cells}
        key = tuple(cell.value for cell in cells.values())
        if key not in self._assets:
            self._assets[key] = names.series_and_currency(cells, record.line, self._options)
        return self._assets[key]

    def _check_quantity(self, what: dict[str, Any], currency: str, record: Record) -> None:
        """Refuse a trade whose cost suggests that its quantity counts bonds, not face value."""
        cash = parse_amount(what["amount"], self._options.decimals)
        face = parse_amount(what["quantity"], self._options.decimals)
        is_metal = "metal" in self._directory.series[face.asset]
        if is_metal or cash.asset != currency or "quantity" in self._options.units:
            return
        if cash.minor > 5 * face.minor > 0:
            scale = 10 ** (Decimal(3 * cash.minor) / face.minor).adjusted()
            text = (
                f"the trade costs {cash.minor // face.minor:,} times its quantity, which is read "
            )
            text += 'as face value; to keep it, as for shares, write "ones"; '
            text += f"if it counts bonds of {scale:,}"
            raise OptionNeeded(text, record.line, units={"quantity": str(scale)})

    def _price(self, cell: Entry, series: str) -> dict[str, Decimal]:
        """A row's clean or dirty price, converted to a price per 100 of face value."""
        found, options = self._found, self._options
        unit, header = found.units.get("price", ""), words(found.headers.get("price", ""))
        counted = options.units.get("quantity", "")
        factor = factor_of(unit, counted) or factor_of(header, counted)
        kinds = [it for it in ("clean", "dirty") if it in f"{unit} {header}"]
        if not kinds and factor and self._directory.series[series].get("instrument") == "bill":
            kinds = ["dirty"]  # no interest accrues
        if len(kinds) != 1:
            text = f"{PRICES}; if it is clean, and per 100"
            raise OptionNeeded(text, cell.line, cell.column, units={"price": "clean per 100"})
        price = found.number(cell)[0]
        if price <= 0:
            raise FileError("expected a price above zero", cell.line, cell.column)
        if factor is None:
            options.summary.note("default: prices are per 100 of face value")
            if not 2 <= price <= 300:
                cause = "a price is far from 100, but is taken to be per 100 of face value"
                question = f"{PRICES}; if it is per unit"
                options.doubt(cause, question, cell.line, units={"price": f"{kinds[0]} per unit"})
        return {f"{kinds[0]}_price": price * (factor or 1)}

    def _parties(self, record: Record, *, has_securities: bool) -> tuple[str, str]:
        """A row's (paying or selling party, receiving or buying party)."""
        cells, headers = record.cells, self._found.headers
        one = "seller" if "seller" in cells and (has_securities or "from" not in cells) else "from"
        other = "buyer" if "buyer" in cells and (has_securities or "to" not in cells) else "to"
        for key, usual in ((one, "seller"), (other, "buyer")):
            if key not in cells:
                raise FileError(
                    f'"{headers.get(key) or headers.get(usual, key)}" is empty', record.line
                )
        pair = cells[one], cells[other]
        if one == "seller" and not has_securities:
            if "quantity" in headers and "asset" in cells:
                raise FileError("the row has a seller, but its quantity is missing", record.line)
            text = "the row has a seller, but its quantity is missing; for trades, name its column "
            text += "with columns.quantity; only if no securities move, and it is a "
            text += "payment by "
            text += f'"{headers.get(other, other)}"'
            sides = {"from": other, "to": one, one: one, other: other}
            raise OptionNeeded(text, record.line, columns=self._columns(sides))
        is_clear = one not in headers or not has_securities or words(headers[one]) in _DELIVERS
        if one == "from" and has_securities and not is_clear and not self._has_sides:
            text = f'"{headers["from"]}" may be the buyer or the seller of a trade; if it is the '
            text += "seller, swap buyer and seller in this mapping; if it is the buyer, who pays"
            sides = {key: key for key in _SIDES if key in self._options.columns}
            sides |= {"buyer": one, "seller": other}
            raise OptionNeeded(text, record.line, columns=self._columns(sides))
        if has_securities and not self._has_sides and one in headers and other in headers:
            self._direction = f'securities go from "{headers[one]}" to "{headers[other]}"'
        if one == "from" and not self._gives(record, has_securities=has_securities):
            pair = pair[::-1]
        return names.renamed(pair[0], self._options), names.renamed(pair[1], self._options)

    def _gives(self, record: Record, *, has_securities: bool) -> bool:
        """Whether a row's ``from`` pays or delivers, by its side and the sign of its amount."""
        options = self._options
        is_signed = options.negative not in (None, IGNORE)
        if is_signed and has_securities:
            text = "a sign can't give the direction of securities; only a side or a seller can"
            raise signs_needed(text, record.cells["quantity"])
        if not self._has_sides:
            return not is_signed or is_debit(self._found, record, options)
        cell = record.required("side")
        side = words(names.renamed(cell, options))
        if side not in _GIVES | _TAKES:
            raise self._sides_needed(cell)
        if options.negative and not has_securities:
            by_sign = not is_signed or is_debit(self._found, record, options)
            if by_sign != (side in _GIVES):
                text = f"the side {quoted(str(cell.value))} contradicts the amount "
                text += f'{record.cells["amount"].value} under negative = "{options.negative}"; '
                text += "correct the row or the option, or ignore the column of sides"
                raise FileError(text, cell.line, cell.column, Remedy.STATED)
        return side in _GIVES

    def _sides_needed(self, cell: Entry) -> OptionNeeded:
        """The question about all the unknown labels in the column ``side``."""
        cells, party = self._found.column("side"), quoted(self._found.headers.get("from", "from"))
        labels = {str(it.value): names.renamed(it, self._options) for it in cells}
        unknown = [it for it, side in labels.items() if words(side) not in _GIVES | _TAKES]
        text = f'unknown sides; answer "debit" where {party} pays or delivers, and "credit" where '
        question = OptionNeeded(
            f"{text}it receives", cell.line, cell.column, names=dict.fromkeys(unknown[:20], OPEN)
        )
        question.details = [
            commonest(self._found.headers.get("side", "side"), (str(it.value) for it in cells))
        ]
        question.examples = [{"names": dict.fromkeys(unknown, "debit")}]
        return question

    def _columns(self, sides: dict[str, str]) -> dict[str, str | int]:
        """A suggested ``columns`` option that reassigns the party columns as ``sides`` says."""
        mapped, headers = self._options.columns, self._found.headers
        return {key: mapped.get(it, headers.get(it, it)) for key, it in sides.items()}

    def summarise(self, rows: list[dict[str, Any]]) -> None:
        summary, headers = self._options.summary, self._found.headers
        if self._times.has_dates_only:
            summary.note(f'"{headers["time"]}" has no times, so rows are sent as their day begins')
        kinds = Counter(map(_kind, rows))
        summary.note(", ".join(f"{kind}: {count:,}" for kind, count in kinds.items()))
        if self._direction:
            summary.note(self._direction)
        first, last = (
            pick((str(it.get("date", "")), it["time"]) for it in rows) for pick in (min, max)
        )
        summary.note(f"from {' '.join(first).strip()} to {' '.join(last).strip()}")
        if self._times.remark:
            summary.note(self._times.remark)
        is_priced = any("clean_price" in row or "dirty_price" in row for row in rows)
        summary.ignored += [headers["price"]] if "price" in headers and not is_priced else []
        if is_priced:
            summary.note("the cash of trades with a price is computed, and is not in the total")


def _kind(row: dict[str, Any]) -> str:
    if "quantity" not in row:
        return "payments"
    is_paid = row.keys() & {"amount", "clean_price", "dirty_price"}
    return "trades" if is_paid else "deliveries free of payment"


def _check_positive(amount: str, cell: Entry, options: Reading) -> None:
    if not 0 < parse_amount(amount, options.decimals).minor <= MAX_AMOUNT:
        text = "expected an amount above zero, of at most 10^17 minor units"
        raise FileError(text, cell.line, cell.column)


def _text(cell: Entry) -> str:
    """A cell as text; a workbook's long number without an exponent."""
    return f"{cell.value:f}" if isinstance(cell.value, Decimal) else str(cell.value)

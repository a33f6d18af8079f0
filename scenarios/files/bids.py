"""Reads the bids of one auction from a user's spreadsheet or CSV file.

A bid's *quote* is its price or its yield; a *non-competitive* bid has none. Bidders that the
scenario lacks are added to it. Where a file could be misread, the reader raises ``OptionNeeded``,
which refuses the file and tells the user which option would settle the doubt. ``book`` is the table
that was read from the file, and ``Raw`` is an unvalidated table of the scenario.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import Units
from scenarios.files import names, table
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet, words
from scenarios.files.directory import Directory
from scenarios.files.formats import split_number
from scenarios.files.header import Column, find
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.quantities.amounts import (
    FACE_VALUE,
    UNIT_COLUMN,
    money,
    readable_numbers,
    states_unit,
)
from scenarios.files.quantities.money_words import MONEY
from scenarios.files.quantities.quotes import BASES, PERCENT, quote_to_percent_factor, unknown_word
from scenarios.files.records import SECTION, CellEntry, Record, Table
from scenarios.files.remedies import convert_records
from scenarios.files.row_totals.copied_rows import doubt_copied_rows
from scenarios.files.unused import check_unused_columns, refuse_contradictions
from scenarios.support.short_lists import join_capped
from scenarios.syntax.raw import Raw
from scenarios.tables.meanings import Meanings
from scenarios.values.derived_ids import account_id
from scenarios.values.money import Amount, decimal_places_of, parse_amount, show_amount
from scenarios.values.units import LOWEST_YIELD_FRACTION, UnitError

_PER_YEAR: Final = PERCENT | {"annum", "p", "a", "pa", "bp", "bps"}
"""The words that the unit of a rate may consist of, as in "% p.a." or "bps"."""

COLUMNS: Final = (
    Column("number", ("bid no", "bid number", "bid", "no", "number", "reference", "sr no", "s no",
                      "sr", "#", "id", "bid id"), required=False),
    Column("amount", ("amount", "bid amount", "volume", "bid volume", "quantity", "amount offered",
                      "offered amount", "amount bid", "amount tendered", "bid amount face value",
                      *FACE_VALUE), numeric=True, units=MONEY, summed=True),
    Column("price", ("price", "bid price", "clean price", "offered price", "price offered"),
           numeric=True, units={*PERCENT, "unit"}, alternative="rate", meaning="per 100"),
    Column("rate", ("yield", "bid yield", "rate", "bid rate", "ytm", "yield to maturity",
                    "rental rate"), required=False, numeric=True, units=_PER_YEAR,
           meaning="the yield, in %", ranked=True),
    Column("dealer", ("dealer", "bidder", "primary dealer", "participant", "institution", "bank",
                      "dealer name", "bidder name", "bank name", "name of bidder"),
           required=False, ranked=True),
    Column("type", ("bid type", "type of bid"), required=False),
    *names.ASSET_COLUMNS,
    UNIT_COLUMN,
)  # fmt: skip

_NON_COMPETITIVE: Final = re.compile(r"n ?c ?b?|non ?comp(etitive)?( bids?)?")
_TENOR: Final = re.compile(r"\b\d+ ?(d|days?|w|weeks?|m|months?|y|yrs?|years?)\b")
_AUCTION_HEADER: Final = re.compile(
    r"(original )?(tenor|tenure|term|maturity)\b.*"
    r"|(auction|issue|settlement)( date| no| id| number)?"
)
"""Matches the header of a column that tells auctions apart, such as "tenor" or "auction date"."""


def bids(sheets: list[Sheet], options: Reading) -> tuple[list[Raw], Table]:
    """Read the ``bids`` of an auction; add new dealers and clients. Raises ``FileError``."""
    book = table.read(find(sheets, COLUMNS, options), COLUMNS, options)
    directory, auction = options.directory, options.parent
    series = directory.series.get(str(auction.get("series")), {})
    currency = options.currencies.get(series.get("id", ""), "")
    refuse_contradictions(book, options, currency or options.currencies[""], "currency", "unit")
    _refuse_several_auctions(book, options)
    _check_security(book, options, series)
    headings = {words(record.section) for record in book.records} - {words(book.records[0].section)}
    # Report the parts of the file that are not used. Headings within the table count as used if
    # they only mark the non-competitive bids.
    only_kinds = all(_NON_COMPETITIVE.fullmatch(heading) for heading in headings)
    check_unused_columns(book, COLUMNS, options, used=[SECTION] if only_kinds else [])
    key = _quote_key(book, options, series)
    _move_trailing_minus(book)
    factor = _percent_factor(book, options, key, series)
    dealers: list[str] = []
    number_of = _bid_number_getter(book, options)

    def bid(record: Record) -> Raw:
        cell = record.cells.get("currency")
        code = names.currency_code(str(cell.value), directory) or str(cell.value) if cell else ""
        row: Raw = {"number": number_of(record)}
        row["amount"] = money(book, record, options, "amount", code, currency)
        if series and (asset := row["amount"].split()[-1]) not in (currency, series["id"]):
            text = f"the amount is in {asset}, but the auction sells {series['id']}, which is in "
            text += f"{currency}; auction a series in {asset}, or convert the file to {currency}"
            raise FileError(text, record.line, record.cells["amount"].column, Remedy.STATED)
        if not _is_non_competitive(record, key):
            row[key] = _parse_quote(book, record.required(key), factor)
        if "dealer" in record.cells:
            row["dealer"] = names.resolve_or_add_firm(record.cells["dealer"], options, dealers)
        return row

    rows, book = convert_records(book, bid, options)
    sections = [record.section for record in book.records]
    doubt_copied_rows(sections, book, options, effect="bids again")
    _check_bid_sizes(rows, book, series, options)
    _add_bidders(rows, key, auction, options, directory)
    return rows, book


def _refuse_several_auctions(book: Table, options: Reading) -> None:
    """Raises ``OptionNeeded`` if the rows differ in security, tenor or auction."""
    groups = {
        book.headers[key]: [str(cell.value) for cell in book.column(key)]
        for key in ("isin", "asset")
        if key in book.headers
    }
    for index, header in book.unread.items():
        cells = [cell for record in book.records if (cell := record.at(index))]
        has_tenors = all(_TENOR.search(words(cell)) or names.ISIN.search(cell) for cell in cells)
        if not options.ignores(header) and (has_tenors or _AUCTION_HEADER.fullmatch(words(header))):
            groups[header] = cells
    sections = [record.section for record in book.records]
    groups[SECTION] = [
        section
        for section in sections
        if _TENOR.search(words(section)) or names.ISIN.search(section)
    ]
    for header, cells in groups.items():
        values = list({words(cell): cell for cell in cells}.values())
        if len(values) > 1:
            text = f'an auction sells one security, but the rows differ in "{header}": '
            text += f"{join_capped(values)}; to read the first"
            raise OptionNeeded(text, where={header: values[0]})


def _check_security(book: Table, options: Reading, series: Raw) -> None:
    """Raises ``FileError`` if the file is about another security than the auction."""
    first, directory = book.records[0], options.directory
    cells = [first.cells[key] for key in ("isin", "asset") if key in first.cells]
    cells += [
        CellEntry(remark.text, remark.line, 0)
        for remark in book.remarks
        if remark.text == first.section
    ]
    if not series:
        return
    for cell in cells:
        for name in names.series_in(names.renamed(cell, options), directory):
            is_other = name in directory.series or "isin" in series
            if is_other and options.names.get(name, name) != series["id"]:
                text = f"the bids are for {name}, and the auction sells {series['id']}; to use them"
                key = str(cell.value) if cell.column else name
                raise OptionNeeded(text, cell.line, cell.column, names={key: series["id"]})


def _quote_key(book: Table, options: Reading, series: Raw) -> str:
    """Choose the bids' "price" or "rate" column; if the file has both, the series' terms decide."""
    terms = series.get("terms", {})
    form = terms.get("bids") if isinstance(terms, dict) else "price"
    has = [key for key in ("price", "rate") if book.column(key)]
    key = "rate" if has == ["rate"] or (len(has) == 2 and form in ("yield", "coupon")) else "price"
    other = "price" if key == "rate" else "rate"
    if other in book.headers:
        options.summary.ignored.append(book.headers[other])
    # For a sukuk without a coupon, the rates set its rental, and so are no yields.
    sets_rental = series.get("instrument") == "sukuk" and "coupon" not in series
    if key == "rate" and series and form is None and not sets_rental:
        options.directory.bid_in_yields(series["id"])
        options.summary.note(f'the bids are yields, so {series["id"]} has terms.bids = "yield"')
    return key


def _move_trailing_minus(book: Table) -> None:
    """Rewrite a rate like 0,055- as -0,055. Amounts are left alone, since a trailing dash may mean
    "no cents" there."""
    for record in book.records:
        cell = record.cells.get("rate")
        if cell and (parts := re.fullmatch(r"([\d.,]*\d ?%?)[-\u2212]", str(cell.value))):
            record.cells["rate"] = replace(cell, value=f"-{parts[1]}")


def _percent_factor(book: Table, options: Reading, key: str, series: Raw) -> Decimal:
    """Return the factor that converts the quotes in the column ``key`` to percent. Raises
    ``OptionNeeded`` if they don't look like percent, as when a workbook stores 8.38 % as 0.0838."""
    unit = book.units.get(key, "")
    if word := unknown_word(unit, _PER_YEAR):
        text = f'unknown unit "{word}" of the {key}; use %, fraction, bp, per 1000, per unit'
        raise FileError(text, remedy=Remedy.STATED)
    if (factor := quote_to_percent_factor(unit, options.units.get("amount", ""))) and (
        factor != 1 or "unit" in unit
    ):
        return factor
    cells = [
        r.cells[key] for r in book.records if key in r.cells and not _is_non_competitive(r, key)
    ]
    quotes = [] if key in options.units else sorted(readable_numbers(book, cells))
    if not quotes:
        return Decimal(1)
    # Without a stated unit, the quotes are taken as percent. Each test below refuses a size that is
    # implausible for that: prices like yields, fractions, or prices per 1,000.
    highest = quotes[-1]
    if key == "price" and series.get("coupon") and 2 <= highest < 25:
        text = f'prices of at most {highest} look like yields (if not: units.price = "%"); if so'
        rate = book.headers.get(key, "")
        raise OptionNeeded(text, cells[0].line, cells[0].column, columns={"rate": rate})
    if any("%" in str(cell.value) for cell in cells):
        return Decimal(1)
    is_stated = bool(unit) and all(isinstance(cell.value, str) for cell in cells)
    # As a fraction, such a negative rate would be absurd, so it must be in percent.
    if key == "rate" and quotes[0] <= LOWEST_YIELD_FRACTION:
        return Decimal(1)
    if key == "rate" and quotes[0] < 0 and highest <= 0 and not is_stated:
        text = f'the lowest rate is {quotes[0]}; if that means {quotes[0] * 100:f} % (else: "%")'
        raise OptionNeeded(text, cells[0].line, cells[0].column, units={key: "fraction"})
    if 0 < highest < (2 if key == "price" else Decimal("0.3")) and not is_stated:
        text = f'the highest {key} is {highest}; if that means {highest * 100:f} % (else: "%")'
        raise OptionNeeded(text, cells[0].line, cells[0].column, units={key: "fraction"})
    # The upper quartile and the median are used, so that a few typos don't decide.
    if key == "price" and quotes[3 * len(quotes) // 4] > 300 and quotes[len(quotes) // 2] < 2000:
        text = f"the prices reach {highest}; they may be {BASES}; if they are per 1,000"
        raise OptionNeeded(text, cells[0].line, cells[0].column, units={key: "per 1000"})
    return Decimal(1)


def _parse_quote(book: Table, cell: CellEntry, factor: Decimal) -> Decimal:
    number, unit = book.figure(cell)
    if any(word not in _PER_YEAR for word in words(unit).split()):
        raise FileError(f'unknown unit "{unit}"', cell.line, cell.column)
    factor = quote_to_percent_factor(words(unit)) or factor
    return number if factor == 1 else (number * factor).normalize()


def _is_non_competitive(record: Record, key: str) -> bool:
    """Whether a row is marked as non-competitive. Without a quote, any cell or its heading may say
    so; with one, only the quote and type columns and cells that contain "comp" count."""
    marks = [
        record.cells[field].value for field in ("price", "rate", "type") if field in record.cells
    ]
    marks += [cell for cell in record.row if isinstance(cell, str) and "comp" in cell.lower()]
    if key not in record.cells:
        marks += [record.section, *record.row]
    return any(_NON_COMPETITIVE.fullmatch(words(mark)) for mark in marks)


def _bid_number_getter(book: Table, options: Reading) -> Callable[[Record], int]:
    """A function that gives a bid's reference number: that of the file, or else its position."""
    cells = book.column("number")
    numbers = (split_number(str(cell.value)) for cell in cells)
    # A reference such as "B-17" parses as a unit and a negative number, and is no bid number.
    if not any(number and not (number.unit and number.sign) for number in numbers):
        options.summary.ignored += [book.headers["number"]] if cells else []
        positions = {record.line: n for n, record in enumerate(book.records, 1)}
        return lambda record: positions[record.line]

    def stated(record: Record) -> int:
        cell = record.required("number")
        number = book.number(cell)[0]
        if number != number.to_integral_value() or abs(number) >= 2**31:
            text = "expected a whole number below 2^31; to number the bids in order"
            raise OptionNeeded(text, cell.line, cell.column, ignore=[book.headers["number"]])
        return int(number)

    return stated


def _check_bid_sizes(rows: list[Raw], book: Table, series: Raw, options: Reading) -> None:
    """Warn of bids that aren't multiples of the denomination. If the amounts have no unit, and most
    are such bids or all are tiny, they may be in millions, so ask the user for the unit."""
    tokens = options.decimals
    try:
        step = parse_amount(series.get("denomination"), tokens)
        target = parse_amount(options.parent.get("target"), tokens)
    except UnitError:
        return  # reported by the validation
    amounts, unit = [parse_amount(row["amount"], tokens).minor for row in rows], step.minor or 1
    odd = [
        record.line for record, amount in zip(book.records, amounts, strict=True) if amount % unit
    ]
    refused = f"the ledger will refuse {len(odd):,} of {len(rows):,} bids, which aren't multiples "
    currency = options.currencies.get(step.asset, step.asset)
    refused += f"of the denomination, {Units(decimals=tokens).text(step.minor, currency)}"
    if odd:
        options.summary.caution(f"{refused}: line {join_capped(odd)}")
    is_mostly_odd = 2 * len(odd) > len(rows)
    if states_unit(book, "amount") or not (is_mostly_odd or 1000 * sum(amounts) < target.minor):
        return
    cause = refused if is_mostly_odd else "all bids are less than a thousandth of the target"
    text = f"the amounts have no unit, and in {target.asset} {cause}"
    # Try the amounts as millions. They fit if most are then multiples of the denomination, and
    # their sum is between a thousandth of the target and a hundred times the target.
    places = 6 + decimal_places_of(step.asset, tokens, 2) - options.implied_decimals
    written_amounts = readable_numbers(book, book.column("amount"))
    scaled = [int(number.scaleb(places)) for number in written_amounts]
    still_odd = sum(bool(amount % unit) for amount in scaled)
    fit = 2 * still_odd <= len(rows) and target.minor <= 1000 * sum(scaled) <= 10**5 * target.minor
    remedy = {"amount": f"{target.asset} million" if fit else target.asset}
    if fit and is_mostly_odd:
        raise OptionNeeded(f"{text}; if they are in millions", units=remedy)
    question = "they don't fit in millions either, so correct the amounts, or the "
    question += f"{'denomination of the series' if is_mostly_odd else 'target'}; to keep them"
    options.doubt(
        text,
        "if they are in millions" if fit else question,
        since=Meanings.strict_files,
        units=remedy,
    )


def _add_bidders(
    rows: list[Raw], key: str, auction: Raw, options: Reading, directory: Directory
) -> None:
    """Add a client for each non-competitive bid, and the accounts that new dealers lack. The file
    doesn't say how much cash they have, so they get enough to pay: twice the face value."""
    stated = auction.get("dealers")
    in_turn = stated if isinstance(stated, list) and stated else directory.with_role("dealer")
    needed: dict[str, Counter[str]] = defaultdict(Counter)
    clients = []
    for index, row in enumerate(rows):
        amount = parse_amount(row["amount"], options.decimals)
        if key not in row and (in_turn or "dealer" in row):
            dealer = row.setdefault("dealer", str(in_turn[index % len(in_turn)]) if in_turn else "")
            name = f"Client of {dealer}, bid {row['number']}"
            clients.append(client := directory.add_party(name, "investor", custodian=dealer))
            row["account"] = account_id(client, "main")
            cash = show_amount(Amount(2 * amount.minor, amount.asset), options.decimals)
            directory.add_account(row["account"], owner=client, custodian=dealer, balance=[cash])
        elif row.get("dealer") in directory.created:
            needed[row["dealer"]][amount.asset] += 2 * amount.minor
    funded = []
    dealers = directory.with_role("dealer") if directory.created else ()
    for dealer in dealers:
        cash_account = account_id(dealer, str(auction.get("cash", "cash")))
        if dealer not in directory.created:
            continue
        if not directory.has_account(cash_account):
            sums = [Amount(n, asset) for asset, n in needed[dealer].items()]
            balance = [show_amount(total, options.decimals) for total in sums]
            directory.add_account(cash_account, owner=dealer, balance=balance)
            funded += [dealer] if sums else []
        account = account_id(dealer, str(auction.get("securities", "bonds")))
        if not directory.has_account(account):
            directory.add_account(account, owner=dealer)
    names.note_created_parties("new dealers, with cash of twice their bids", funded, options)
    if clients:
        text = "non-competitive bids are for new clients, with cash of twice the bid"
        options.summary.note(f"{text}: {join_capped(clients)}")

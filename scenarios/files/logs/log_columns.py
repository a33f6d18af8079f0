"""Describes the columns that a log of payments and trades may have, and finds them in a file.

A log is a user's spreadsheet or CSV file, which a scenario replays. Such files label their columns
in many ways, so each ``Column`` in ``COLUMNS`` has a key and the headers that are recognised as it.
The manual is generated from the descriptions. ``log.py`` calls ``read_table`` with the file's
options (``Reading``), and converts the records.
"""

import re
from typing import Final

from msgspec.structs import replace

from scenarios.files import names, table
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet, same, words
from scenarios.files.header import Column, Header, find
from scenarios.files.logs.clock_times import DATES_ALONE
from scenarios.files.logs.statements import WAYS, split_by_direction
from scenarios.files.logs.zones import HEADER_ZONES
from scenarios.files.options import Reading
from scenarios.files.quantities.amounts import UNIT_COLUMN
from scenarios.files.quantities.money_words import CURRENCY_WORDS, MONEY, is_unit
from scenarios.files.quantities.weights import names_unit, weight_words
from scenarios.files.records import Table

SIZE: Final = 20
"""The factor by which a log may exceed the size limits of other data files."""


def _named(*stems: str) -> tuple[str, ...]:
    """The headers of a column of parties: each stem alone, and followed by "id", "name" etc."""
    ends = ("", " id", " name", " bic", " lei", " bank", " participant", " account")
    return tuple(stem + end for stem in stems for end in ends)


_NEUTRAL: Final = _named("from", "source", "sender", "sending", "transfer from")
"""Headers of the column of the paying or delivering party, for cash and securities alike."""
OWN: Final = _named("party", "participant", "member")
"""Headers of a party column that doesn't show whether the party pays or receives."""
_SELLERS: Final = _named("seller", "selling", "deliverer", "delivering")
DELIVERS: Final = frozenset((*_NEUTRAL, *OWN, *_SELLERS))
"""If the ``from`` column has one of these headers, it names the seller in a trade."""
SIDES: Final = {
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
_REFERENCE: Final = re.compile(
    r"(our |payment |transaction )?ref(erence)? (no|nr|number|id|code|#)"
)

COLUMNS: Final = (
    Column("time", _TIMES, units=(*HEADER_ZONES, "local"),
           description="`09:30:00`, `2:05 p. m.`, or with a date and a zone: "
                       "`2026-01-05T09:30:00.250+01:00`."),
    Column("from", (*SIDES["from"], *OWN), alternative="seller", doubtful=("debit",),
           meaning="pays or delivers; in a statement, its own account",
           description="The payer: an account, or a party by id, name or LEI. For securities, "
                       "From and Sender mean the seller."),
    Column("to", (*SIDES["to"], *_named("counterparty")), alternative="buyer",
           doubtful=("credit",), meaning="receives; in a statement, the other party",
           description="The payee, named in the same way."),
    Column("amount", ("amount", "value", "payment amount", "settlement amount", "cash amount",
                      "cash", "consideration", "net amount"),
           numeric=True, units=MONEY, alternative="price", summed=True,
           description="The cash, in major units."),
    *(Column(key, (), required=False, numeric=True, units=MONEY, replaces="amount", summed=True,
             meaning=f"amounts {key} by from, in a column of their own",
             description=f"In place of `amount`: what `from` has {key}. A row with both `paid` "
                         "and `received` is two payments. In a trade, the party that pays is the "
                         "buyer.")
      for key in WAYS),
    Column("seller", _SELLERS, required=False,
           description="The account or party that delivers securities."),
    Column("buyer", _named("buyer", "buying"), required=False,
           description="The account or party that receives securities."),
    Column("side", _DIRECTIONS, required=False, doubtful=_DIRECTIONS,
           meaning='add names = { VALUE = "debit" } where from pays, "credit" where it is paid; '
                   'for trades, "buy" or "sell"',
           description="The direction, if the columns are Party and Counterparty: debit or "
                       "credit for a payment; buy or sell, deliver or receive for a trade. The "
                       "option `names` translates other labels."),
    Column("quantity", ("quantity", "qty", "nominal", "nominal amount", "nominal value", "face",
                        "face value", "face amount", "par", "par amount", "par value"),
           required=False, numeric=True, units=MONEY, replaces="amount", meaning="of securities",
           description="The face value delivered, in major units."),
    Column("price", ("price", "clean price", "dirty price", "trade price"), required=False,
           numeric=True, units=("clean", "dirty", "%", "per", "100", "1000", "unit"),
           meaning="per 100 or per unit",
           description="Used if there is no amount; per 100 of face value. For prices per share "
                       'or bond, set `units.price`, as in `"dirty per unit"`; `units.quantity` '
                       "then gives the face value of one. Accrued interest is added to a clean "
                       "price."),
    Column("date", ("date", "business date", "business day", "trade date", "transaction date",
                    "payment date"), required=False, replaces="time",
           meaning="or the number of the run's business day, from 1",
           description="The date, if `time` includes none, or the number of the run's business "
                       "day from 1; by default its first day. In a log without times, rows are "
                       "sent at 00:00."),
    Column("settlement_date", ("settlement date", "value date", "settle date", "isd",
                               "intended settlement date"), required=False, replaces="time",
           description="A trade settles from this day on; a payment is sent when this day "
                       "begins."),
    Column("zone", ("zone", "time zone", "timezone", "tz", "utc offset"), required=False,
           description="The time zone, if `time` includes none."),
    Column("reference", ("reference", "ref", "id", "trn", "uetr", "end to end id", "message id",
                         *(f"{what} {how}" for what in ("payment", "trade", "transaction", "txn",
                                                        "tx", "instruction")
                           for how in ("id", "ref", "reference", "no", "number"))),
           required=False,
           description="The row's name in the results; by default its line number, but "
                       "`log+WORKLOAD+ROW` on the ledger. Equal rows without one are all sent."),
    Column("priority", (), required=False, meaning="marks urgent payments",
           description='Marks urgent queued payments: `meanings = { Prio = "urgent if High|1" '
                       '}`, or `"priority"` with the option `urgent = ["High", 1]`.'),
    Column("deadline", (), required=False, units=(*HEADER_ZONES, "local"),
           meaning="when a queued payment expires",
           description="When a queued payment expires: a time on the day it is sent, or a date "
                       'and time. A blank means never; `names = { EOD = "17:00" }` translates '
                       "words."),
    Column("role", (), required=False,
           description="The role of parties that the genesis lacks. `defaults = { role = "
                       '"dealer" }` adds them as dealers without funds.'),
    *names.ASSET_COLUMNS,
    UNIT_COLUMN,
)  # fmt: skip


def _with_weights(column: Column, options: Reading) -> Column:
    """Extend a column to recognise units of weight, for a market that trades metal."""
    if column.key == "quantity":
        return replace(column, units=MONEY | weight_words(options))
    if column.key == "price":
        return replace(column, units={*column.units, *CURRENCY_WORDS, *weight_words(options), "10"})
    if column.key == "unit":
        return replace(column, fits=lambda cell: is_unit(cell) or names_unit(cell, options))
    return column


def _take_numbered_reference(header: Header, options: Reading) -> None:
    """Read a column such as "Ref No." as the reference, unless the file's options ignore it or
    filter by it. Old scenarios (``schema = 1``, not ``is_strict``) leave such a column unread."""
    if options.ignores_rest or not options.is_strict:
        return
    for number, cell in enumerate(header.title):
        has_option = options.ignores(str(cell)) or any(same(cell, name) for name in options.where)
        if _REFERENCE.fullmatch(words(cell)) and number not in header.places and not has_option:
            header.places[number] = "reference", ""
            return


def read_table(sheets: list[Sheet], options: Reading) -> Table:
    """Find a log's columns and read its records.

    One column can have two meanings: "Debtor" may be both the buyer of a trade and the ``from`` of
    a payment. Such a column is read once, as the buyer or seller, and then copied.
    """
    mapped = options.columns
    pairs = [(side, trader) for side in SIDES for trader in ("buyer", "seller")]
    # Side ("from" or "to") -> the trader ("buyer" or "seller") whose column it shares.
    shared = {
        side: trader
        for side, trader in pairs
        if side in mapped and same(str(mapped[side]), str(mapped.get(trader, "")))
    }
    unshared = replace(
        options, columns={key: header for key, header in mapped.items() if key not in shared}
    )
    columns = (
        tuple(_with_weights(column, options) for column in COLUMNS) if options.metals else COLUMNS
    )
    header = find(sheets, columns, unshared)
    keys = {key: n for n, (key, _) in header.places.items()}
    # A log with dates but no times uses the dates as times.
    dates = keys.get("date", keys.get("settlement_date"))
    if "time" not in keys and "time" not in options.defaults and dates is not None:
        header.places[dates] = "time", DATES_ALONE
    if "reference" not in keys:
        _take_numbered_reference(header, options)
    # ``WAYS`` are the columns "paid" and "received", which replace "amount" and "side".
    if keys.keys() & WAYS:
        if both := [key for key in ("amount", "side") if key in mapped]:
            text = f"paid and received take the place of the {both[0]}; ignore its column or theirs"
            raise FileError(text, remedy=Remedy.STATED)
        unshared = replace(
            unshared, units={key: unit for key, unit in unshared.units.items() if key != "amount"}
        )
    log = split_by_direction(table.read(header, columns, unshared, size=SIZE), options)
    headers = log.headers
    for side, trader in pairs:
        if side not in headers and words(headers.get(trader, "")) in SIDES[side]:
            shared.setdefault(side, trader)
    for side, trader in shared.items():
        headers[side] = headers[trader]
        for record in log.records:
            if trader in record.cells:
                record.cells[side] = record.cells[trader]
    return log

"""Decides who pays whom in each row of an imported log of payments or trades.

Names that the scenario doesn't know can be added as new parties. The direction follows from the
headers (Payer, Seller), from the amount's sign, or from the row's *side*: a cell such as "debit" or
"buy". If it stays unclear, ``OptionNeeded`` asks the user to set an option of the import. Such a
message ends in mid-sentence, because the suggested option is appended to it.
"""

from typing import Final

from scenarios.errors import quoted, typo_hint
from scenarios.files import names
from scenarios.files.column_questions import commonest
from scenarios.files.decoding.sheets import FileError, Remedy, words
from scenarios.files.directory import AmbiguousName
from scenarios.files.logs.log_columns import DELIVERS, OWN, SIDES
from scenarios.files.logs.statements import WAYS, is_debit, signs_needed
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading
from scenarios.files.records import CellEntry, Record, Table
from scenarios.support.short_lists import MAX_LISTED
from scenarios.values.derived_ids import account_id

_MOVES: Final = {"deli": True, "deliver": True, "rece": False, "receive": False}
_OF_TRADES: Final = _MOVES | {"s": True, "sell": True, "sale": True, "b": False, "buy": False}
_OF_PAYMENTS: Final = {
    **_MOVES,
    **dict.fromkeys(("d", "dr", "debit", "dbit", "out"), True),
    **dict.fromkeys(("c", "cr", "credit", "crdt", "in"), False),
}
_GIVES: Final = _OF_TRADES | _OF_PAYMENTS
"""These tables map the word for a side to True if the party in the column ``from`` pays or
delivers. ``_OF_TRADES`` lacks "debit" and "credit", because in a trade they could refer to either
the cash or the securities."""


def resolve_parties(named: list[str], options: Reading) -> dict[str, str]:
    """Match the names in a log to parties and accounts, and add the unknown ones.

    An unknown name becomes a party with two empty accounts if the option ``defaults.role`` gives it
    a role; otherwise it leads to an error, here or when the workload is validated. The result maps
    names to ids, but omits a name that resembles just its own party's name on the ledger: the
    workload that replays the log matches such names again.
    """
    directory, role = options.directory, options.defaults.get("role")
    # ``equal`` finds the ids with a name, ``alike`` also those with a similar name, and ``nearest``
    # also those with the same letters.
    before = directory.ledger_names()
    created, ids = [], {}
    _refuse_ambiguous_names(named, options)
    for name in dict.fromkeys(named):
        is_account = name in directory.accounts and name not in directory.parties
        if id_ := (not is_account and directory.party(name)) or directory.known_account(name):
            ids[name] = id_
        elif role and all(party in directory.parties for party in before.equal(name)):
            ids[name] = id_ = directory.add_party(name, role)
            created.append(id_)
            for option, usual in (("cash", "cash"), ("securities", "bonds")):
                account = account_id(id_, str(options.parent.get(option, usual)))
                directory.add_account(account, owner=id_)
        elif not directory.is_complete:
            continue  # an earlier file was refused, and it may have declared this party
        # ``is_trial``: a refused file is being read again, to find all the options that it needs.
        elif not before.alike(name) and (options.is_trial or before.nearest(name)):
            hint = typo_hint(name, directory.parties)
            text = f"unknown party {quoted(name)}" + (f"{hint} Otherwise, " if hint else "; ")
            text += "to add all such parties, without funds"
            raise OptionNeeded(text, defaults={"role": "dealer"})
    what = "new parties, without funds (genesis.balances gives some)"
    names.note_created_parties(what, created, options)
    after = directory.ledger_names() if created else before
    for name in [name for name, id_ in ids.items() if after.alike(name) == [id_]]:
        del ids[name]
        directory.matched.pop(name, None)  # or both would report the match to the user
    return ids


def _refuse_ambiguous_names(named: list[str], options: Reading) -> None:
    """Raises ``OptionNeeded`` with all the names that several parties have."""
    directory = options.directory
    namesakes = {}
    for name in dict.fromkeys(named):
        try:
            if name not in directory.accounts:
                directory.party(name)
        except AmbiguousName as ambiguous:
            namesakes[name] = ambiguous.ids
    if not namesakes:
        return
    text = "several parties have these names; give the id that each means in all its rows, or "
    text += "name the parties by their ids in the file"
    question = OptionNeeded(text, names=dict.fromkeys(namesakes, OPEN))
    question.details = [
        f"{quoted(name)} may be {' or '.join(ids[:MAX_LISTED])}" for name, ids in namesakes.items()
    ]
    question.examples = [{"names": {name: ids[0] for name, ids in namesakes.items()}}]
    raise question


class Sides:
    """Reads the two parties of each record of one log."""

    def __init__(self, table: Table, options: Reading) -> None:
        self._table: Final = table
        self._options: Final = options
        self.has_sides: Final = self._check_sides()
        has_buys = any(cell.value in ("B", "b") for cell in table.column("side"))
        # In a payment, "S" means "sent" or the German "Soll" (debit). But if the column also has
        # "B" for "buy", then "S" means "sell", which is no side of a payment.
        self._of_payments: Final = _OF_PAYMENTS | ({} if has_buys else {"s": True})
        self.direction = ""
        """A note for the summary, set if the direction of securities was inferred from headers."""

    def _check_sides(self) -> bool:
        """Whether the ``side`` column says which of a row's two parties pays or delivers."""
        headers, mapped = self._table.headers, self._options.columns
        # A header such as "Participant" doesn't tell whether that party pays or is paid.
        is_vague = words(headers.get("from", "")) in OWN
        if {"side", *WAYS} & {*mapped, *self._options.defaults} or (is_vague and "side" in headers):
            return True
        if is_vague and "from" not in mapped and not self._options.negative:
            text = f'"{headers["from"]}" may pay or be paid; if it always pays or delivers'
            raise OptionNeeded(text, columns={"from": headers["from"]})
        return False

    def parties(self, record: Record, *, has_securities: bool, is_trade: bool) -> tuple[str, str]:
        """A row's (paying or selling party, receiving or buying party)."""
        cells, headers = record.cells, self._table.headers
        # Choose the two columns: "seller" and "buyer" for securities, else "from" and "to".
        has_seller = "seller" in cells and (has_securities or "from" not in cells)
        giver = "seller" if has_seller else "from"
        taker = "buyer" if "buyer" in cells and (has_securities or "to" not in cells) else "to"
        for key, usual in ((giver, "seller"), (taker, "buyer")):
            if key not in cells:
                raise FileError(
                    f'"{headers.get(key) or headers.get(usual, key)}" is empty', record.line
                )
        pair = cells[giver], cells[taker]
        if giver == "seller" and not has_securities:
            if "quantity" in headers and "asset" in cells:
                raise FileError("the row has a seller, but its quantity is missing", record.line)
            text = "the row has a seller, but its quantity is missing; for trades, name its column "
            text += "with columns.quantity; only if no securities move, and it is a "
            text += "payment by "
            text += f'"{headers.get(taker, taker)}"'
            sources = {"from": taker, "to": giver, giver: giver, taker: taker}
            raise OptionNeeded(text, record.line, columns=self._suggested_columns(sources))
        is_clear = giver not in headers or not has_securities or words(headers[giver]) in DELIVERS
        if giver == "from" and has_securities and not is_clear and not self.has_sides:
            text = f'"{headers["from"]}" may be the buyer or the seller of a trade; if it is the '
            text += "seller, swap buyer and seller in this mapping; if it is the buyer, who pays"
            sources = {key: key for key in SIDES if key in self._options.columns}
            sources |= {"buyer": giver, "seller": taker}
            raise OptionNeeded(text, record.line, columns=self._suggested_columns(sources))
        if has_securities and not self.has_sides and giver in headers and taker in headers:
            self.direction = f'securities go from "{headers[giver]}" to "{headers[taker]}"'
        if giver == "from" and not self._is_from_paying(
            record, has_securities=has_securities, is_trade=is_trade
        ):
            pair = pair[::-1]
        return names.renamed(pair[0], self._options), names.renamed(pair[1], self._options)

    def _is_from_paying(self, record: Record, *, has_securities: bool, is_trade: bool) -> bool:
        """Whether a row's ``from`` pays or delivers, by its side and the sign of its amount."""
        options = self._options
        is_signed = options.negative not in (None, IGNORE)
        if is_signed and has_securities:
            text = "a sign can't give the direction of securities; only a side or a seller can"
            raise signs_needed(text, record.cells["quantity"])
        if not self.has_sides:
            return not is_signed or is_debit(self._table, record, options)
        cell = record.required("side")
        known = _OF_TRADES if is_trade else _GIVES if has_securities else self._of_payments
        gives = known.get(self._side(cell, known))
        if gives is None:
            raise self._unknown_sides_error(cell, known, has_securities=has_securities)
        if is_signed and gives != is_debit(self._table, record, options):
            text = f"the side {quoted(str(cell.value))} contradicts the amount "
            text += f'{record.cells["amount"].value} under negative = "{options.negative}"; '
            text += "correct the row or the option, or ignore the column of sides"
            raise FileError(text, cell.line, cell.column, Remedy.STATED)
        return gives

    def _side(self, cell: CellEntry, known: dict[str, bool]) -> str:
        """A cell's side, as translated by the option ``names``. A translation into a side that is
        not ``known`` for this kind of row, such as "sell" for a payment, is ignored."""
        side = words(names.renamed(cell, self._options))
        return words(cell.value) if side in _GIVES and side not in known else side

    def _unknown_sides_error(
        self, cell: CellEntry, known: dict[str, bool], *, has_securities: bool
    ) -> OptionNeeded:
        """Builds the error that asks the user to translate unknown sides. It covers either all rows
        with securities or all rows without, according to ``has_securities``."""
        rows = (record.cells for record in self._table.records if "side" in record.cells)
        cells = [row["side"] for row in rows if ("quantity" in row) == has_securities]
        labels = {str(entry.value): entry for entry in cells}
        unknown = [
            label for label, entry in labels.items() if self._side(entry, known) not in known
        ]
        party = quoted(self._table.headers.get("from", "from"))
        text = f'unknown sides; answer "debit" where {party} pays, and "credit" where it is paid'
        if has_securities:
            text = f'unknown sides of trades; answer "sell" where {party} delivers the securities, '
            text += 'and "buy" where it receives them'
        question = OptionNeeded(
            text, cell.line, cell.column, names=dict.fromkeys(unknown[:20], OPEN)
        )
        question.details = [
            commonest(
                self._table.headers.get("side", "side"), (str(entry.value) for entry in cells)
            )
        ]
        question.examples = [{"names": dict.fromkeys(unknown, "deliver")}]
        return question

    def _suggested_columns(self, sides: dict[str, str]) -> dict[str, str | int]:
        """A suggested ``columns`` option that reassigns the party columns. For example,
        ``sides={"buyer": "from"}`` reads the buyer from the column that is now "from"."""
        mapped, headers = self._options.columns, self._table.headers
        return {
            key: mapped.get(source, headers.get(source, source)) for key, source in sides.items()
        }

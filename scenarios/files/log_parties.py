"""Decides which party of a log's row pays or delivers, and adds the parties that are new."""

from __future__ import annotations

from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.log_columns import DELIVERS, OWN, SIDES
from scenarios.files.meanings import commonest
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading
from scenarios.files.records import Entry, Record, Table
from scenarios.files.sheets import FileError, Remedy, words
from scenarios.files.statements import WAYS, is_debit, signs_needed
from scenarios.workload.log_lookup import plain_name

_GIVES: Final = frozenset(
    ("s", "sell", "sale", "deli", "deliver", "d", "dr", "debit", "dbit", "out")
)
_TAKES: Final = frozenset(("b", "buy", "rece", "receive", "c", "cr", "credit", "crdt", "in"))


def resolve_parties(named: list[str], options: Reading) -> dict[str, str]:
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


class Sides:
    """Reads the two parties of each record of one log."""

    def __init__(self, found: Table, options: Reading) -> None:
        self._found: Final = found
        self._options: Final = options
        self.has_sides: Final = self._check_sides()
        self.direction = ""
        """A note on the way in which securities go, if only the headers show it."""

    def _check_sides(self) -> bool:
        """Whether the ``side`` column says which of a row's two parties pays or delivers."""
        headers, mapped = self._found.headers, self._options.columns
        is_own = words(headers.get("from", "")) in OWN
        if {"side", *WAYS} & {*mapped, *self._options.defaults} or (is_own and "side" in headers):
            return True
        if is_own and "from" not in mapped and not self._options.negative:
            text = f'"{headers["from"]}" may pay or be paid; if it always pays or delivers'
            raise OptionNeeded(text, columns={"from": headers["from"]})
        return False

    def parties(self, record: Record, *, has_securities: bool) -> tuple[str, str]:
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
        is_clear = one not in headers or not has_securities or words(headers[one]) in DELIVERS
        if one == "from" and has_securities and not is_clear and not self.has_sides:
            text = f'"{headers["from"]}" may be the buyer or the seller of a trade; if it is the '
            text += "seller, swap buyer and seller in this mapping; if it is the buyer, who pays"
            sides = {key: key for key in SIDES if key in self._options.columns}
            sides |= {"buyer": one, "seller": other}
            raise OptionNeeded(text, record.line, columns=self._columns(sides))
        if has_securities and not self.has_sides and one in headers and other in headers:
            self.direction = f'securities go from "{headers[one]}" to "{headers[other]}"'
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
        if not self.has_sides:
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

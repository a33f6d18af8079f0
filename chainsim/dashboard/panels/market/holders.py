"""The market view's box of holders: each party's cash, tokens and debts, and its connection.

The keys that start a fault act on the *selected* party, which is therefore on the first page.
"""

from collections.abc import Sequence
from typing import Final

from chainsim.dashboard.model.market.parties import Party
from chainsim.dashboard.model.market.reader import Freeze
from chainsim.dashboard.model.market.wording import FREEZES
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import boxes
from chainsim.dashboard.panels.market.boxes import Column, Contents, Rows, paragraph
from chainsim.dashboard.panels.market.prices import ledger_note
from chainsim.dashboard.panels.rows import Row, length_of, row, span
from chainsim.dashboard.sentences.wording import in_whole_units, named_amount, short_number
from scenarios.support.short_lists import join_capped

MAX_TOKENS: Final = 8
"""With more tokens, the box has no column for each, and names only so many of a party's."""
MIN_NAME_CELLS: Final = len(" holders ↓ 10 ")
MAX_NAME_CELLS: Final = 32
"""A longer name gets a row of its own before it displaces a column."""


def holders(scene: Scene, width: int, height: int) -> Rows:
    """Draws the parties in the order of ``Scene.holders``, and what the selected one holds."""
    parties = scene.holders[: boxes.entries_needed(height, scene.page)]
    selected = next((party for party in scene.holders if party.client == scene.party), None)
    if selected and selected not in parties:
        parties.append(selected)
    freezes = scene.market.freezes
    names = [_name(scene, party, party is selected, freezes.get(party.id)) for party in parties]
    # Cash and tokens may push a name into a row of its own, but the other columns may not.
    groups = _columns(scene, parties)
    columns = boxes.fitting_columns(groups[:2], width - len(" holders "))
    name_cells = min(MAX_NAME_CELLS, max(map(length_of, names), default=0))
    taken = max(name_cells, MIN_NAME_CELLS) + sum(column.width for column in columns)
    columns += boxes.fitting_columns(groups[2:], width - 1 - taken)
    headings, entries = boxes.table(names, columns, width)
    contents = Contents(
        entries or [paragraph("none", "dim", width)],
        len(scene.holders),
        headings,
        alerts=[ledger_note(scene, width)],
        notes=[paragraph(_holdings(scene, selected), "dim", width)] if selected else [],
        selected=entries[parties.index(selected)] if selected else None,
    )
    return boxes.box("holders", contents, width, height, scene.page)


def _name(scene: Scene, party: Party, is_selected: bool, freeze: Freeze | None) -> Row:
    """A party's name, after the mark of the selection and before its troubles."""
    name = span(scene.market.name(party.id), "selected" if is_selected else "")
    tags = [span(f" {party.absence.upper()}", "bad")] if party.absence else []
    if freeze:
        tags.append(span(f" {FREEZES[freeze]}", "warn"))
    return row("▸" if is_selected else " ", name, *tags)


def _columns(scene: Scene, parties: Sequence[Party]) -> list[list[Column]]:
    """The groups of columns, the most important first. Amounts are in the currency of the cash."""
    currency, units = scene.market.currency, scene.model.subjects.units

    def number(minor: int, asset: str = currency) -> str:
        if not minor:
            return ""
        text = short_number(in_whole_units(minor, asset, units), asset, units)
        return text if asset == currency else f"{text} {asset}"

    def unpaid(party: Party) -> str:
        return number(party.to_pay.value) + ("+?" if party.to_pay.unknown else "")

    def change(party: Party) -> str:
        return ("+" if party.change > 0 else "") + number(party.change)

    worths = [
        " + ".join(number(minor, asset) for asset, minor in party.worth.items() if minor)
        for party in parties
    ]
    cash = [short_number(party.cash, currency, units) for party in parties]
    return [
        [Column(f"cash {currency}", cash)],
        [Column("tokens", worths)],
        [Column("to pay", list(map(unpaid, parties)), "warn")],
        [Column("credit", [number(party.debt) for party in parties], "warn")],
        _shares(scene, parties),
        # After a fork, the changes may come from both branches.
        [] if scene.fork else [Column("cash change", list(map(change, parties)), "dim")],
    ]


def _shares(scene: Scene, parties: Sequence[Party]) -> list[Column]:
    """A column for each token that is outstanding, with the share that each party holds."""
    register, columns = scene.register, []
    tokens = [token for token in register.programme.tokens_in_order if token.outstanding.minor]
    if len(tokens) > MAX_TOKENS:
        return []
    for token in tokens:
        held = (register.holdings[party.id][token.id] for party in parties)
        shares = [_percent(minor, token.outstanding.minor) for minor in held]
        columns.append(Column(token.id, shares, "lead"))
    return columns


def _percent(part: int, whole: int) -> str:
    """A share in whole percent, which is never rounded to nothing or to everything."""
    percent = round(100 * part / whole)
    if part and not percent:
        return "<1 %"
    if percent == 100 and part < whole:
        return ">99 %"
    return f"{percent} %" if part else ""


def _holdings(scene: Scene, party: Party) -> str:
    """Lists a party's tokens and foreign cash; empty if it has none."""
    balances, units = scene.register.holdings[party.id], scene.model.subjects.units
    assets = sorted((+balances).keys() - {scene.market.currency})
    amounts = []
    for id_ in assets:
        series = scene.register.series.get(id_)
        # Beside the column of market values, a bond's amount of money would read as another one.
        remark = " (face value)" if series and not series.metal else ""
        amounts.append(named_amount(balances[id_], id_, units) + remark)
    held = join_capped(amounts, MAX_TOKENS)
    return f"{scene.market.name(party.id)} holds {held}" if assets else ""

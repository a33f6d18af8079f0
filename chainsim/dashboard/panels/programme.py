"""The dashboard's tables of the tokens that have been issued, and of the parties' holdings.

The *programme* is the whole of those tokens. Each is a *series* (one bond or commodity), and many
series are summed up by *class*. The *cap* limits the value that may be issued. A commodity token is
*backed* by the stock that a vault reports. Exchanges need a licence to take part.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from rich.cells import cell_len

from chainsim.chain.browse.programme import Token, asset_class_of
from chainsim.chain.browse.programme_screen import share_abroad_text
from chainsim.chain.browse.values import Amount
from chainsim.dashboard.model.programme import MAX_SERIES
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, heading, row, span, wrap_lines
from chainsim.dashboard.sentences.wording import bar, short_amount, short_number, short_unit
from chainsim.support.text.columns import column_widths
from chainsim.support.text.holder_limits import LABELS, format_limit_usage
from chainsim.support.text.prose import first_few
from chainsim.support.text.quantities import format_ppm_percent, percent_up
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.values.records import LOST_LICENCES, UNKNOWN_COUNTRY

LICENCES: Final = {"NONE": "no licence", "NOC_GRANTED": "preliminary approval"}
"""Display texts for the licence states whose own names would be unclear."""
MIN_LABEL_CELLS: Final = 10


def cap_gauge(scene: Scene, bar_cells: int = 10) -> str:
    """A bar with the used part of the cap on issuance, and both amounts."""
    cap, used = scene.register.programme.cap, scene.register.programme.cap_used
    if not (cap and used):
        return "no cap on issuance"
    units = scene.model.subjects.units
    part, whole = (short_amount(amount.minor, amount.asset, units) for amount in (used, cap))
    return f"{bar(used.minor, cap.minor, bar_cells)} {part} of {whole} at issue prices"


def licences(scene: Scene, width: int, *, lost: bool | None = None) -> list[Row]:
    """Lists the exchanges by the state of their licence. ``lost`` selects those that have lost it,
    or the others."""
    firms = defaultdict(list)
    for firm in scene.register.programme.exchanges:
        if lost in (None, firm.licence in LOST_LICENCES):
            firms[LICENCES.get(firm.licence, firm.licence.lower())].append(
                scene.info.party(firm.id)
            )
    text = "; ".join(f"{state}: {', '.join(first_few(names))}" for state, names in firms.items())
    style = "warn" if lost else ""
    return [row(span(f" {line}", style)) for line in wrap_lines(text, width - 1, len(text))]


def warnings(scene: Scene, width: int) -> list[Row]:
    """One line on the tokens that are short of stock or halted; none if there is no such token."""
    clauses = []
    for token in scene.register.programme.tokens_in_order:
        states = []
        if token.backing and token.backing.is_short:
            states.append(f"{format_ppm_percent(token.backing.backed_ppm)} backed")
        if refused := token.refused_backing:
            states.append(
                f"{format_ppm_percent(refused.backed_ppm)} backed by a refused attestation"
            )
        if token.is_halted:
            states.append("halted")
        if states:
            clauses.append(f"{token.id} {', '.join(states)}")
    return [row(span(f" {cells('; '.join(clauses), width - 1)}", "warn"))] if clauses else []


def limits(scene: Scene, width: int) -> list[Row]:
    """Lists each token's limits on holders; tokens with an excess come first."""
    tokens = [token for token in scene.register.programme.tokens_in_order if token.limits]
    tokens.sort(key=lambda token: not any(limit.is_above for limit in token.limits))
    rows: list[Row] = []
    for token in tokens[:MAX_SERIES]:
        text = f"{token.id} " + "; ".join(_limit_text(scene, limit) for limit in token.limits)
        style = "warn" if any(limit.is_above for limit in token.limits) else ""
        rows += (row(span(f" {line}", style)) for line in wrap_lines(text, width - 1, len(text)))
    if others := len(tokens[MAX_SERIES:]):
        rows.append(row(span(f" {others} more with limits", "dim")))
    return rows


def _limit_text(scene: Scene, limit: HolderLimit[Amount]) -> str:
    text = f"{LABELS[limit.name]} {format_limit_usage(limit)}"
    if limit.is_above:
        return f"{text}, above the limit"
    if isinstance(limit.headroom, Amount):
        headroom = short_amount(limit.headroom.minor, limit.series, scene.model.subjects.units)
        return f"{text}, {headroom} left"
    return text


def programme(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the cap as the title, a row for each token or class, and the exchanges."""
    register, title = scene.register, "Programme"
    if scene.fork:
        title += f" on branch {scene.fork.measured[0]}"
    if scene.margin.halted and register.programme.height < scene.model.height:
        title += f" after block {register.programme.height:,}"  # the last that a running node has
    table = [["token", "outstanding", "of cap", "holders", "abroad", "turnover"]]
    table += [figures_of(scene, name, tokens) for name, tokens in register.groups.items()]
    head, *lines = _aligned_lines(table, width)
    alerts = warnings(scene, width)
    rows = [
        heading(f"{title}: {cap_gauge(scene)}", width),
        *alerts,
        row(span(head if lines else " no series is defined yet", "head")),
        *map(row, lines),
        *limits(scene, width),
        *licences(scene, width),
    ]
    # Mention hidden rows only if rows of tokens are among them. Title and headings take two rows.
    if 1 < height < 2 + len(alerts) + len(lines):
        hidden = len(rows) - height + 1
        rows[height - 1] = row(span(f" {hidden} more rows need a taller window", "dim"))
    return rows[:height]


def figures_of(scene: Scene, name: str, tokens: list[Token]) -> list[str]:
    """The label of a token or class, and its figures in the order of the table."""
    register, cap = scene.register, scene.register.programme.cap
    units = scene.model.subjects.units
    label = f"{name}, {len(tokens)} series"
    # The row stands for a single series, and not for a class.
    if name == tokens[0].id:
        series = register.series[name]
        label = f"{name:<5} " + ", ".join(filter(None, (asset_class_of(series), series.underlying)))
    outstanding, foreign = "mixed units", "-"
    if register.can_add(tokens):
        total = sum(token.outstanding.minor for token in tokens)
        outstanding, foreign = short_amount(total, tokens[0].id, units), share_abroad_text(tokens)
    foreign_limits = [limit for limit in tokens[0].limits if limit.name == "max_abroad"]
    if foreign_limits and len(tokens) == 1:
        foreign = format_limit_usage(foreign_limits[0])
    cap_cents = sum(token.cap_used.minor for token in tokens if token.cap_used)
    turnover = Counter[str]()
    for token in tokens:
        turnover.update({cash.asset: cash.minor for cash in token.turnover})
    return [
        label,
        outstanding,
        percent_up(cap_cents, cap.minor if cap else None),
        f"{sum(1 for party in register.parties if register.held(party, tokens)):,}",
        foreign,
        ", ".join(short_amount(turnover[asset], asset, units) for asset in sorted(turnover))
        or "none",
    ]


def holdings(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws each party's cash and tokens. Parties that are absent or have payments waiting come
    first, and then those that hold tokens."""
    register, currency = scene.register, scene.market.currency
    troubles = {}
    for party in scene.market.parties.values():
        if party.absence or party.to_pay:
            troubles[party.id] = party.absence.upper() or "TO PAY"

    def rank(id_: str) -> tuple[bool, bool, bool, str]:
        assets = register.holdings[id_].keys()
        return id_ not in troubles, assets.isdisjoint(register.series), not assets, id_

    shown = sorted(register.parties, key=rank)[: height - 2]
    units = scene.model.subjects.units
    table = [["", "", "cash", *register.groups], ["", "", currency]]
    for tokens in register.groups.values():
        table[1].append(short_unit(tokens[0].id, units) if register.can_add(tokens) else "")
    for id_ in shown:
        name = f"{troubles.get(id_, '')} {scene.info.party(id_)}".lstrip()
        country = register.parties[id_].country.replace(UNKNOWN_COUNTRY, "")
        cash = short_number(register.holdings[id_][currency], currency, units)
        held = [_holding_cell(scene, id_, tokens) for tokens in register.groups.values()]
        table.append([name, country, cash, *held])
    styles = ["head", "head", *("warn" if id_ in troubles else "" for id_ in shown)]
    return [row(line) for line in zip(_aligned_lines(table, width), styles, strict=True)]


def _holding_cell(scene: Scene, party: str, tokens: list[Token]) -> str:
    """A party's cell for some tokens: their sum, or their number if the units differ."""
    held = scene.register.held(party, tokens)
    if not held:
        return "·"
    if not scene.register.can_add(tokens):
        return f"{len(held)} series"
    return short_number(sum(held), tokens[0].id, scene.model.subjects.units)


def _aligned_lines(table: Sequence[Sequence[str]], width: int) -> Iterator[str]:
    """Yields a table's lines. If space is short, the labels of the first column are cut."""
    longest, *widths = column_widths(table, cell_len)
    space = max(MIN_LABEL_CELLS, width - 1 - sum(widths) - 2 * len(widths))
    for label, *figures in table:
        yield " " + "  ".join((cells(label, min(longest, space)), *map(str.rjust, figures, widths)))

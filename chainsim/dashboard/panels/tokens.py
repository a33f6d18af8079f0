"""The dashboard's box of tokens: how much of each bond or commodity token is outstanding.

Its title shows how much of the *cap* on issuance is used. After a fork, the box instead lists the
balances on which the branches disagree. A ``Row`` is one screen line, made of (text, style) spans.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.cells import cell_len

from chainsim.chain.browse.programme import Token
from chainsim.dashboard.model.market.wording import FREEZES
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.model.vitals import backed_ppm
from chainsim.dashboard.panels.lanes import SIDE_HUES
from chainsim.dashboard.panels.palette import SHADES
from chainsim.dashboard.panels.programme import figures_of, licences, limits
from chainsim.dashboard.panels.rows import Row, Span, cells, row, rule, span, spread, wrap_lines
from chainsim.dashboard.sentences.situation import names_of
from chainsim.dashboard.sentences.wording import in_whole_units, short_amount, short_number
from chainsim.results.values.fork import Differences, Fork
from chainsim.support.text.names import fit_names
from chainsim.support.text.quantities import format_ppm_percent, percent_up

WIDE: Final = 56
"""The width from which the table has headings and all its columns."""
METER_CELLS: Final = 10
METER_WIDTH: Final = 58
"""The width from which the title has room for a meter and two amounts."""


def tokens(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the title and the rows. If some rows don't fit, the title says how many."""
    title, note, extras = span(" tokens ", "title"), row(), []
    units = scene.model.subjects.units
    orders: list[Row] = []
    if scene.fork:
        title, rows = span(" two ledgers ", "bad"), list(_fork_rows(scene, scene.fork, width))
        if scene.fork.ledgers != 2:
            title = span(" forked ledger ", "bad")
    elif scene.info.has_series and scene.register.groups:
        note, rows = _cap_note(scene, width), _table_rows(scene, width)
        orders = licences(scene, width, lost=True)
        extras = limits(scene, width) + (
            licences(scene, width, lost=False) if width >= WIDE else []
        )
    else:
        issued = scene.model.money.issued.items()
        table = [
            [(asset, "lead"), span(short_amount(minor, asset, units))] for asset, minor in issued
        ]
        rows = list(_aligned_rows(table, width)) or [row(span(" none is issued", "dim"))]
    # A lost licence or a freeze stays in sight, even if that hides the last tokens.
    if scene.info.has_assets and not scene.fork:
        orders += _freeze_rows(scene, width)
    place = max(1, height - 1 - len(orders))
    rows[place:place] = orders
    if len(rows) >= height:
        note = row(f" {len(rows) - height + 1:,} more, press ", span("tab ", "key"))
    elif len(rows) + len(extras) < height:
        rows += extras
    return [rule(row(title), note, width), *rows]


def _freeze_rows(scene: Scene, width: int) -> list[Row]:
    """A row for each kind of freeze that is in force, with the parties under it."""
    freezes, rows = sorted(scene.market.freezes.items()), []
    for kind, words in FREEZES.items():
        if names := [scene.info.party(id_) for id_, freeze in freezes if freeze == kind]:
            label = f" {words}: "
            text = label + fit_names(names, width - len(label))
            rows.append(row(span(cells(text, width), "warn")))
    return rows


def _cap_note(scene: Scene, width: int) -> Row:
    """The title's note on the used part of the cap: a percentage, or a meter if there is room."""
    cap, used = scene.register.programme.cap, scene.register.programme.cap_used
    if not (cap and used):
        return row(span(" no cap ", "dim"))
    if width < METER_WIDTH:
        words = " of cap at issue prices " if width >= WIDE else " of cap at issue "
        return row(f" {percent_up(used.minor, cap.minor, 0)}", span(words, "dim"))
    units = scene.model.subjects.units
    full = min(METER_CELLS, used.minor * METER_CELLS // max(1, cap.minor))
    return row(
        " ",
        *(span("■", f"meter.{cell * SHADES // METER_CELLS}") for cell in range(full)),
        span("·" * (METER_CELLS - full), "empty"),
        f" {short_number(used.minor, used.asset, units)}",
        span(f" of {short_amount(cap.minor, cap.asset, units)} at issue prices ", "dim"),
    )


def _table_rows(scene: Scene, width: int) -> list[Row]:
    """Return a row for each token or group of tokens."""
    table = []
    groups = scene.register.groups
    for name in groups:
        outstanding, *others = figures_of(scene, groups[name])
        line = [span(name, "lead"), span(outstanding)]
        if cap := scene.register.programme.cap:
            used = sum(token.cap_used.minor for token in groups[name] if token.cap_used)
            line.append(span(percent_up(used, cap.minor, 1), "dim"))
        if width >= WIDE:
            line += map(span, others)
        if trouble := _describe_problem(groups[name]):
            words = f"{outstanding}, {trouble}" if width >= WIDE else trouble
            line = [span(name, "warn.bold"), span(words, "warn")]
        table.append(line)
    if width >= WIDE:
        headings = ["", "outstanding", "of cap", "holders", "abroad", "turnover"]
        if not scene.register.programme.cap:
            headings.remove("of cap")
        table.insert(0, [span(heading, "head") for heading in headings])
        # Drop columns from the right until the table fits.
        while len(table[0]) > 2 and sum(_widths(table)) + 2 * len(table[0]) > width:
            table = [line[: len(table[0]) - 1] for line in table]
    return list(_aligned_rows(table, width))


def _describe_problem(group: Sequence[Token]) -> str:
    """Describes a shortfall of backing stock or a trading halt among these tokens; else empty."""
    shares_ppm = [ppm for ppm in map(backed_ppm, group) if ppm is not None]
    states = [f"{format_ppm_percent(min(shares_ppm))} backed"] if shares_ppm else []
    if halted := sum(token.is_halted for token in group):
        states.append(f"{halted} halted" if len(group) > 1 else "halted")
    return ", ".join(states)


def _fork_rows(scene: Scene, fork: Fork, width: int) -> Iterator[Row]:
    """Yields the balances that differ between the branches, or else who holds each branch."""
    differences = fork.differences
    hues = {branch.name: SIDE_HUES[place % 2] for place, branch in enumerate(fork.branches)}
    if differences and differences.balances:
        yield from _aligned_rows(list(_balances(differences, hues, width)), width)
        return
    for branch in fork.branches:
        holders = names_of(scene, branch.validators) or "abandoned"
        yield row(span(f" branch {branch.name}  ", hues[branch.name]), holders)
    finding = "The blocks don't show which balances differ."
    if differences:
        finding = f"The blocks differ, though no balance does as of block {differences.height:,}."
    yield from (row(span(f" {line}", "dim")) for line in wrap_lines(finding, width - 2, 2))


def _balances(differences: Differences, hues: dict[str, str], width: int) -> Iterator[list[Span]]:
    """Yield the headings, and a row for each disputed balance with its amount on every branch. If
    rounded amounts would look equal, the later branches show their difference from the first."""
    units, (first, *others) = differences.units, differences.branches
    is_relative = False
    for balance in differences.balances:
        rounded = {short_number(minor, balance.asset, units) for minor in balance.amounts}
        is_relative |= len(rounded) < len(set(balance.amounts))
    prefix = "branch " if width >= 18 * len(differences.branches) else "on "
    heads = [(f"{name} - {first}" if is_relative else prefix + name, hues[name]) for name in others]
    yield [span(""), span(""), (prefix + first, hues[first]), *heads]
    for balance in differences.balances:
        asset, (base, *rest) = balance.asset, balance.amounts
        # A partition is a part of a balance: free, reserved, frozen or pledged.
        part = "" if balance.partition == "free" else f" {balance.partition}"
        texts = [short_number(base, asset, units)]
        for minor in rest:
            shown = in_whole_units(minor - base, asset, units) if is_relative else minor
            sign = "+" if is_relative and shown > 0 else ""
            texts.append(sign + short_number(shown, asset, units))
        yield [
            span(f"{balance.owner or balance.account}{part}"),
            (asset, "lead"),
            *map(span, texts),
        ]


def _widths(table: Sequence[Sequence[Span]]) -> list[int]:
    """Return the widths of a table's columns, ignoring rows that lack some cells."""
    count = max(map(len, table), default=0)
    full_rows = [line for line in table if len(line) == count]
    return [max(cell_len(line[column][0]) for line in full_rows) for column in range(count)]


def _aligned_rows(table: Sequence[Sequence[Span]], width: int) -> Iterator[Row]:
    """Yields a table's rows, with the first column at the left edge and the others at the right."""
    widths = _widths(table)
    gap = max(1, min(4, (width - 2 - sum(widths)) // max(1, len(widths) - 1)))
    for name, *figures in table:
        right = [
            span(text.rjust(column_width + gap), style)
            for (text, style), column_width in zip(figures, widths[1:], strict=False)
        ]
        yield spread(row(" ", name), row(*right, " "), width)

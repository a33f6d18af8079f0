"""What several of the dashboard's panels say about the tokens that have been issued.

The *programme* is the whole of those tokens. Each is a *series* (one bond or commodity), and many
series are summed up by *class*. The *cap* limits the value that may be issued. A commodity token is
*backed* by the stock that a vault reports. Exchanges need a licence to take part.
"""

from collections import Counter, defaultdict
from typing import Final

from chainsim.chain.browse.programme import Token
from chainsim.chain.browse.programme_screen import share_abroad_text
from chainsim.chain.browse.values import Amount
from chainsim.dashboard.model.programme import MAX_SERIES
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrap_lines
from chainsim.dashboard.sentences.wording import bar, short_amount
from chainsim.support.text.holder_limits import LABELS, format_limit_usage
from chainsim.support.text.prose import first_few
from chainsim.support.text.quantities import format_ppm_percent
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.values.records import LOST_LICENCES

LICENCES: Final = {"NONE": "no licence", "NOC_GRANTED": "preliminary approval"}
"""Display texts for the licence states whose own names would be unclear."""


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


def token_troubles(token: Token) -> str:
    """Says whether a token is short of stock or halted; empty if it is neither."""
    states = []
    if token.backing and token.backing.is_short:
        states.append(f"{format_ppm_percent(token.backing.backed_ppm)} backed")
    if refused := token.refused_backing:
        states.append(f"{format_ppm_percent(refused.backed_ppm)} backed by a refused attestation")
    if token.is_halted:
        states.append("halted")
    return ", ".join(states)


def warnings(scene: Scene, width: int) -> list[Row]:
    """One line on the tokens that are short of stock or halted; none if there is no such token."""
    tokens = scene.register.programme.tokens_in_order
    clauses = [f"{token.id} {text}" for token in tokens if (text := token_troubles(token))]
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


def figures_of(scene: Scene, tokens: list[Token]) -> list[str]:
    """The outstanding amount, holders, share abroad and turnover of a token or class."""
    register, units = scene.register, scene.model.subjects.units
    outstanding, foreign = "mixed units", "-"
    if register.can_add(tokens):
        total = sum(token.outstanding.minor for token in tokens)
        outstanding, foreign = short_amount(total, tokens[0].id, units), share_abroad_text(tokens)
    foreign_limits = [limit for limit in tokens[0].limits if limit.name == "max_abroad"]
    if foreign_limits and len(tokens) == 1:
        foreign = format_limit_usage(foreign_limits[0])
    turnover = Counter[str]()
    for token in tokens:
        turnover.update({cash.asset: cash.minor for cash in token.turnover})
    return [
        outstanding,
        f"{sum(1 for party in register.parties if register.held(party, tokens)):,}",
        foreign,
        ", ".join(short_amount(turnover[asset], asset, units) for asset in sorted(turnover))
        or "none",
    ]

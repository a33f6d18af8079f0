"""The four *tiles* at the top of the dashboard, and the line below them that explains any trouble.

A tile is a small box for the network, the quorum, the money or the speed. It has one word, such as
``DEGRADED`` or ``1 SPARE``, and below it a *figure*: a short fact, such as "3 vote, need 3".
``vitals`` computes the facts from the ``Scene`` (the state to display), and this module words and
draws them. A *hue* is the name of a colour, such as ``warn``.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Final, NamedTuple

from chainsim.dashboard.model import vitals
from chainsim.dashboard.model.market.items import by_asset
from chainsim.dashboard.model.market.standing import State
from chainsim.dashboard.model.market.wording import order_noun
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.model.vitals import Flow, Health
from chainsim.dashboard.panels.lanes import LOOKS
from chainsim.dashboard.panels.rows import Row, fitting, row, rule, span, spread
from chainsim.dashboard.sentences.failed_money import failed_sums
from chainsim.dashboard.sentences.health import causes, money_problems, result_reasons
from chainsim.dashboard.sentences.recovery import recovery_sentences
from chainsim.dashboard.sentences.situation import names_of, time_words, waited
from chainsim.dashboard.sentences.wording import short_amount, short_wait, whole_amount
from chainsim.results.values.money.totals import Sum
from chainsim.support.text.quantities import format_ppm_percent, plural

TITLES: Final = ("network", "quorum", "money", "speed")
HUES: Final = {
    Health.STARTING: "",
    Health.HEALTHY: "ok",
    Health.DEGRADED: "warn",
    Health.STOPPED: "fail",
    Health.FORKED: "fail",
    Flow.FLOWING: "ok",
    Flow.DELAYED: "warn",
    Flow.IDLE: "",
    Flow.WAITING: "warn",
    Flow.RESUMED: "warn",
    Flow.OVERLOADED: "warn",
    Flow.EASING: "warn",
    Flow.STALLED: "fail",
    Flow.ENDED: "",
}
HARMS: Final[dict[State, tuple[str, str]]] = {
    "overdue": ("overdue", "bad"),
    "held": ("waiting", "warn"),
    "failed": ("failed", "warn"),
    "blocked": ("blocked", ""),
}
"""State of a settlement -> (label, style) on the money tile. The first state that occurs is
shown."""
HARM_WORDS: Final[dict[State | None, str]] = {"overdue": "OVERDUE", "failed": "UNSETTLED"}
"""The states of a settlement with which the money tile doesn't say SAFE."""


class Tile(NamedTuple):
    """A tile's word, and the wordings of its figure, from the longest to the shortest."""

    word: str
    hue: str
    figures: Sequence[str]
    aside: str
    """A further fact for large screens."""
    figure_style: str = ""
    pips: Row = ()
    """One symbol for each validator, to stand beside the word."""

    @property
    def badge(self) -> Row:
        """The word, as a solid label if it needs attention."""
        if self.hue in ("warn", "fail"):
            return row(span(f" {self.word} ", f"{self.hue}.pill"))
        return row(span(self.word, "ok.bold" if self.hue else "dim"))


def tiles(scene: Scene, widths: Sequence[int], *, has_asides: bool) -> list[Row]:
    """Draws the tiles side by side. Given only one width, each tile is a line of that width."""
    contents = _network_tile(scene), _quorum_tile(scene), _money_tile(scene), _speed_tile(scene)
    if len(widths) == 1:
        return [_tile_line(*titled, widths[0]) for titled in zip(TITLES, contents, strict=True)]
    boxes = [_tile_box(*sized, has_asides) for sized in zip(TITLES, contents, widths, strict=True)]
    return [sum(parts, ()) for parts in zip(*boxes, strict=True)]


def cause(scene: Scene, width: int) -> Row:
    """Draws the line that explains the tiles' state, in its longest wording that fits."""
    hue = HUES[vitals.network_of(scene).health]
    wordings = causes(scene, recovery_sentences(scene))
    # If the network is healthy, the line has the worst other news. ``causes`` has that on money.
    if hue == "ok":
        result = scene.verdict[0] if scene.verdict and scene.verdict[0].reasons else None
        if any(money_problems(scene)):
            hue = "fail" if _money_tile(scene).hue == "fail" else "warn"
        elif result and result.tone == "bad":
            hue, wordings = "fail", result_reasons(scene, result)
        elif failed_sums(scene):
            hue = "warn"
        elif result:
            warning = next(result_reasons(scene, result))
            with_recovery = (f"{warning} {recovery}" for recovery in recovery_sentences(scene))
            hue, wordings = "warn", chain(with_recovery, result_reasons(scene, result))
    style = f"{hue}.bold" if hue in ("warn", "fail") else ""
    return row("  ", span(fitting(wordings, width - 2), style))


def _tile_box(title: str, tile: Tile, width: int, has_aside: bool) -> list[Row]:
    border, inner = f"{tile.hue}.rule" if tile.hue else "rule", width - 3
    # The pips are shown only if they fit beside the longest word.
    has_pips = has_aside and 2 * len(tile.pips) <= inner - len(" NO LEADER  ")
    pips = [part for pip in tile.pips for part in (pip, span(" "))] if has_pips else []
    lines = [
        spread(tile.badge, row(*pips), inner),
        spread(row(span(fitting(tile.figures, inner), tile.figure_style)), (), inner),
    ]
    if has_aside:
        lines.append(spread(row(span(tile.aside, "dim")), (), inner))
    top = rule(row(span(f" {title} ", "title")), (), width - 2, border)
    return [
        row(span("╭", border), *top, span("╮", border)),
        *(row(span("│ ", border), *line, span("│", border)) for line in lines),
        row(span(f"╰{'─' * (width - 2)}╯", border)),
    ]


def _tile_line(title: str, tile: Tile, width: int) -> Row:
    head = row(span(f"  {title:<8}", "dim"), *spread(tile.badge, (), len(" OVERLOADED  ")))
    space = width - len("  network  OVERLOADED  ")
    figure = fitting(tile.figures, space)
    aside = fitting((f"  {tile.aside}", ""), space - len(figure))
    return row(*head, span(figure, tile.figure_style), span(aside, "dim"))


def _network_tile(scene: Scene) -> Tile:
    health, since_us = vitals.network_of(scene)
    time = time_words(scene, since_us)
    figures = [f"at block {scene.fork.height:,}"] if scene.fork else [f"since {time}", time]
    if not since_us:
        figures = ["from the start"]
    uptime = ""
    for figure in scene.figures["service"]:
        if figure.name == "uptime_ppm":
            uptime = f"uptime {figure}"
    return Tile(health.name, HUES[health], figures, uptime)


def _quorum_tile(scene: Scene) -> Tile:
    # `margin.more` is the number of further failures that halt the network. `margin.anyone` says
    # whether it makes no difference which validators fail.
    quorum, margin = vitals.quorum_of(scene), scene.margin
    kinds = [" vote"]
    # Some validators' votes can't be relied on, so the figure says which ones it counts.
    if quorum.has_unreliable:
        has_byzantine = any(node.byzantine for node in scene.voting)
        kinds = [" honest voting", " usable"] if has_byzantine else [" usable"]
    figures = [f"{quorum.voting}{kind}, need {quorum.needed}" for kind in (*kinds, "")]
    # The normal case comes first. Each later condition overrides what was set before it.
    word, hue = (f"{quorum.spare} SPARE", "ok") if quorum.spare > 0 else ("NO SPARE", "warn")
    aside = f"{margin.more} more failures {'halt' if margin.anyone else 'can halt'} it"
    if margin.more == 1:
        aside = "1 more failure halts it"
        if not margin.anyone:
            aside = f"it needs {names_of(scene, margin.critical)}"
    if quorum.slow and quorum.spare >= 0:
        counts = f"{quorum.voting} vote, {quorum.slow} slow"
        figures = [f"{counts}, need {quorum.needed}", counts, f"{quorum.slow} slow"]
        aside = f"{quorum.slow} can't keep up"
        if scene.is_backlog_shrinking:
            aside = "the backlog is shrinking"
        if quorum.has_only_slow_spares:
            word, aside = "SLOW SPARE", "a failure may stall it"
    if scene.fork:
        hue, aside = "", "votes don't mend a fork"
    if quorum.spare < 0:
        word, hue, aside = "LOST", "fail", "a new leader restores it"
    if margin.halted:
        aside = f"{margin.short} missing"
    if margin.has_poor_links:
        word, hue, figures, aside = "UNRELIABLE", "warn", ["too few links"], "blocks need luck"
    if margin.needs_byzantine:  # Blocks may still become final, so the quorum isn't lost.
        word, aside = "UNRELIABLE", "needs faulty votes"
        if not (scene.fork or quorum.lacks_leader):
            figures, aside = [aside], f"{quorum.voting} usable, need {quorum.needed}"
    if quorum.lacks_leader:
        word, hue = "NO LEADER", "fail"
        aside = f"only {names_of(scene, scene.committee.leaders)} may lead"
    # The largest connected group of validators has the size of a quorum, yet the network is halted.
    # So too few links work within that group.
    elif margin.sides and len(margin.sides[0]) >= margin.quorum:
        figures, aside = ["too few links"], f"{len(margin.sides[0])} run, need {margin.quorum}"
    return Tile(word, hue, figures, aside, pips=tuple(_validator_symbols(scene)))


def _validator_symbols(scene: Scene) -> Iterator[tuple[str, str]]:
    """Yields a (symbol, style) for each validator: a dot, or the symbol of its trouble."""
    for node in scene.committee.ids:
        trouble = scene.troubles.get(node)
        yield LOOKS[trouble.mark.state] if trouble else ("●", "ok")


def _money_tile(scene: Scene) -> Tile:
    safety = vitals.money_safety(scene)
    broken = len(scene.unsafe_checks)
    holding = sum(not (check.breaches or check.unjudged) for check in scene.properties)
    aside = "1 check holds" if holding == 1 else f"{holding} checks hold"
    if broken:
        aside = f"{plural(broken, 'check')} violated"
    if not safety.is_safe:
        figure = aside if broken else "the books are wrong"
        if scene.fork:
            count = len(scene.fork.differences.balances) if scene.fork.differences else 0
            figure = "two ledgers exist" if scene.fork.ledgers == 2 else "the ledger forked"
            figure = f"{count:,} balances differ" if count > 1 else figure
        return Tile("NOT SAFE", "fail", [figure], aside)
    if safety.short:
        token = safety.short[0]
        backed = f"{format_ppm_percent(vitals.backed_ppm(token) or 0)} backed"
        return Tile("SHORTFALL", "fail", [f"{token.id} {backed}", backed], aside, "bad")
    # Only a finished run that was compared with the run without faults has escapes.
    if scene.info.has_assets and (escapes := scene.market.money.escapes):
        sums = defaultdict[str, Sum](Sum)
        for escape in escapes:
            sums[escape.asset] += Sum(escape.count, escape.value)
        return Tile("ESCAPED", "warn", _value_figures(scene, sums, "escaped"), aside, "warn")
    state, figures, style = _harm_figures(scene)
    if state in HARM_WORDS:
        return Tile(HARM_WORDS[state], "warn", figures, aside, style)
    if safety.halted and not style:
        halted = ", ".join(token.id for token in safety.halted)
        figures, style = [f"{halted} halted", f"{len(safety.halted)} series halted"], "warn"
    return Tile("SAFE", "ok", figures, aside, style)


def _harm_figures(scene: Scene) -> tuple[State | None, list[str], str]:
    """Returns the money tile's state, figures and style: for overdue orders of authorities, or for
    overdue, waiting, failed or blocked settlements, or else for a growing backlog or for the
    payments in the ledger's queue."""
    if not scene.info.has_assets:
        return None, ["no assets"], ""
    market, harms = scene.market, HARMS
    # Overdue money comes first. The sentence below the tiles has room for both.
    if (orders := market.overdue_orders) and not any(market.standing["overdue"].values()):
        counted = f"{plural(len(orders), 'order')} overdue"
        figures = [counted] if orders[1:] else [f"{order_noun(orders)} overdue", counted]
        return "overdue", figures, "bad"
    if scene.mode == "OVER" and market.held:  # nothing can settle any more
        harms = {
            "failed": HARMS["failed"],
            "open": ("left open", "warn"),
            "blocked": HARMS["blocked"],
        }
    for state, (label, style) in harms.items():
        sums = {asset: part for asset, part in market.standing[state].items() if part}
        if sums:
            return state, _value_figures(scene, sums, label), style
    # A backlog grows for a while before its first settlement has waited longer than is normal.
    if scene.mode != "OVER" and scene.overloaded_since_us is not None:
        sums = {asset: part for asset, part in by_asset(market.under_way).items() if part}
        if sums:
            return None, _value_figures(scene, sums, "under way"), ""
    queued = by_asset(item for item in market.under_way if item.is_queued)
    if queued:
        return None, _value_figures(scene, queued, "queued"), ""
    return None, ["nothing overdue"], ""


def _value_figures(scene: Scene, sums: Mapping[str, Sum], label: str) -> list[str]:
    """Returns ever shorter wordings of the value of some settlements, given for each asset."""
    count = sum(part.count for part in sums.values())
    figures = [f"{plural(count, 'deal')} {label}"]
    # Amounts are preferred to the count, unless the value of some settlement is unknown.
    if not any(part.unknown for part in sums.values()):
        units = scene.model.subjects.units
        for format_amount in (whole_amount, short_amount):
            amounts = (format_amount(part.value, asset, units) for asset, part in sums.items())
            figures.insert(0, f"{' + '.join(amounts)} {label}")
    return figures


def _speed_tile(scene: Scene) -> Tile:
    speed, blocks = vitals.speed_health(scene), scene.model.blocks
    wait = short_wait(speed.wait_us)
    figures = [f"wait {wait}", wait] if speed.wait_us else ["no request waits", "no request"]
    aside = f"last block {waited(scene, blocks[-1].at_us)} ago" if blocks else "no block yet"
    return Tile(speed.flow.name, HUES[speed.flow], figures, aside)

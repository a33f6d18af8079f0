"""The top of the screen: the header bar and the status lines."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from chainsim.dashboard.model.facts import stamp
from chainsim.dashboard.model.market import wording as market_wording
from chainsim.dashboard.model.readings import SERVICE
from chainsim.dashboard.model.scene import Scene, Statement
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrapped
from chainsim.dashboard.sentences import situation
from chainsim.dashboard.sentences.health import Health, judge
from chainsim.report.wording.network.fork import guilt
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.measured import Measured
from chainsim.results.values.service.periods import LABELS, OUTAGE_STATES
from chainsim.results.values.window import bound_note, labelled
from chainsim.support.text.prose import first_few, listed, sentences
from chainsim.support.text.quantities import plural, seconds
from chainsim.support.text.rejections import rejected
from scenarios.tables.metrics import METRICS

LABEL: Final = 8
"""Width of the label of a status line."""
ORDER: Final = (
    "health", "guilt", "leader", "progress", "censorship", "quorum", "attacks", "rejected", "money",
    "history", "figures", "verdict", "remarks",
)  # fmt: skip
"""The statements of the top lines, from top to bottom."""
MIN_ROWS: Final = 8
"""The rows that the top lines may take on a low screen, if four are left for a menu."""
PANEL_ROWS: Final = 9
"""The rows that the top lines leave for the table of votes."""
FORK_PANEL_ROWS: Final = 14
"""The same after a fork, when the branches are drawn too."""
LARGE_SCREEN_ROWS: Final = 30
"""The height from which the availability is always shown."""
MAIN_RATES: Final = ("main_offered_rate", "main_final_rate")
"""The figures that repeat rates of the row LOAD for the largest workload."""
HEALTH_STYLES: Final = {
    Health.STARTING: ("calm", ""),
    Health.HEALTHY: ("calm", ""),
    Health.DEGRADED: ("warn", "warn"),
    Health.STOPPED: ("alarm", "bad"),
    Health.FORKED: ("alarm", "bad"),
}
"""The styles of the first line's label and text."""
TONES: Final = {"good": ("✓", "calm"), "warning": ("!", "warn"), "bad": ("✗", "alarm")}
"""(symbol, style) of each tone of a verdict."""
TAB: Final = 40
"""Rows of figures begin at multiples of this column, and so stay in place as values change."""
MARKS: Final = {"running": "▶", "PAUSED": "‖", "OVER": "■", "ahead": "▶▶", "again": "◀◀"}


def header(scene: Scene, width: int) -> list[Row]:
    """Draws the header bar: scenario, playback state, time, height and view."""
    mode = scene.mode
    state = {"ahead": "seeking", "again": "executing again"}.get(mode, mode)
    if mode == "running":
        state = scene.stretch or f"{state} {scene.speed}"
    state = f"{MARKS[mode]} {state}"
    what = "replay of " if scene.recorded else ""
    clock, end_us, day = scene.info.clock, scene.info.duration_us, scene.ledger.day
    time = stamp(clock, scene.now_us, 6 if mode == "PAUSED" else 3)
    is_business = scene.tab in ("programme", "market")
    if clock.is_real:
        time = f"{scene.today:%a %F} {time}" if is_business else f"{scene.today} {time}"
    else:
        time += f" of {end_us // 1_000_000} s" + (f" ({scene.today})" if scene.today else "")
    why = " (extended by --live)" if scene.is_lengthened else ""
    pieces = [
        f" {what}{scene.info.scenario}",
        *((time, state) if is_business else (state, time)),
        f"height {scene.model.height}",
        scene.info.say("view {}", scene.view),
        f"stops at: {scene.breakpoint}" if scene.breakpoint else "",
        f"ledger day {day}" if day and day != scene.today else "",
        f"until {clock.at(end_us)}{why}" if clock.is_real else "",
        f"seed {scene.info.seed}",
    ]
    text = pieces[0]
    for piece in pieces[1:]:
        if piece and len(text) + len(piece) + 2 <= width:
            text += f"  {piece}"
    return [row(span(cells(text, width), "bar"))]


def status(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the top lines for a screen of this size. A statement is shown whole or not at all: if
    space is short, the least important ones give way.

    NOW says who leads, and what the next block waits for. CENSORED names the oldest request that
    Byzantine validators keep out of the ledger, and who they are. ATTACK says what each validator
    under a Byzantine fault has done so far, and FORGED counts the rejected forgeries. EARLIER gives
    the value that has settled late, or later than planned. SERVICE, FINALITY, USERS, LOAD and
    MARKET are the summary's figures so far.
    """
    is_failing = scene.view_change or scene.margin.halted or not scene.primary
    health, reasons = judge(scene)
    health_style, ink = HEALTH_STYLES[health]
    is_whole = len(scene.margin.taking_part) - len(scene.alone) == scene.margin.n
    margin_style = "calm" if is_whole and scene.margin.more > 1 else "warn"
    if scene.margin.halted:
        margin_style = "alarm"
    culprits = sentences(guilt(scene.fork, (), scene.info.name)) if scene.fork else ""
    forgeries = sentences([rejected(scene.probe.rejected)])
    is_brief = scene.tab == "programme" and height < LARGE_SCREEN_ROWS
    quorum = situation.quorum(scene, with_roles=not is_brief)
    by_importance = {
        "health": _paragraph(health.name, health_style, reasons, width, ink),
        "leader": _paragraph(
            "NOW", "alarm" if is_failing else "calm", situation.leader(scene), width
        ),
        "progress": _paragraph("", "", situation.progress(scene), width),
        "verdict": _verdict(scene.verdict[:1], width),
        "guilt": _paragraph("", "", culprits, width, "bad"),
        "censorship": _paragraph("CENSORED", "alarm", situation.censorship(scene), width),
        "remarks": _verdict(scene.verdict[1:], width),
        "money": _money(scene, width),
        "quorum": _paragraph("QUORUM", margin_style, quorum, width),
        "attacks": _paragraph("ATTACK", "warn", situation.attacks(scene), width),
        "rejected": _paragraph("FORGED", "warn", forgeries, width),
        "history": _paragraph("EARLIER", "dim", _past_delays(scene), width, "dim"),
    }
    # The lists of business need the rows more, and without a quorum no other leader would help.
    is_business = scene.tab in ("programme", "market") and height < LARGE_SCREEN_ROWS
    if is_business and (scene.is_serving or (scene.margin.short and not scene.fork)):
        del by_importance["leader"], by_importance["progress"]
    if is_brief and health is Health.HEALTHY:  # the first line has the margin
        del by_importance["quorum"]
    panel_rows = FORK_PANEL_ROWS if scene.fork else PANEL_ROWS
    space = max(height - 2 - panel_rows, min(height - 6, MIN_ROWS))
    shown: dict[str, list[Row]] = {}
    for name, rows in by_importance.items():
        if len(rows) <= space:
            shown[name] = rows
            space -= len(rows)
    # Figures say nothing about what happens now, so they get only the rows that are to spare.
    spare = min(space, height // 10)
    if height < LARGE_SCREEN_ROWS:
        spare = min(spare, height // 3 - sum(map(len, shown.values())))
    if scene.tab != "consensus":
        shown["figures"] = [_service(scene, width)] if spare and height >= LARGE_SCREEN_ROWS else []
    elif spare > 0:
        shown["figures"] = [_service(scene, width), *_figures(scene, width)][:spare]
    return [one for name in ORDER for one in shown.get(name, ())]


def _verdict(statements: Sequence[Statement], width: int) -> list[Row]:
    """The status lines on the run's result, and on whether a replay matches its recording."""
    rows = []
    for label, tone, text in statements:
        mark, style = TONES[tone]
        ink = "warn" if tone == "warning" else ""
        rows += _paragraph(label, style, f"{mark} {text}" if label else text, width, ink)
    return rows


def _figures(scene: Scene, width: int) -> list[Row]:
    """Lays out the header's groups of figures, except availability, side by side where they fit."""
    read_us, space = scene.reading.requests.end_us, width - LABEL - 2
    lead = f"at {scene.info.clock.time(read_us)}: " if scene.has_old_figures else ""
    groups = {}
    for name, own in scene.figures.items():
        if name != SERVICE:
            label = "WORKLOAD" if own and own[0].name in MAIN_RATES else name.upper()
            groups[label] = lead + _listed(
                scene, own, space - len(lead) - max(0, len(label) - LABEL)
            )
    rows: list[Row] = []
    used = width
    for label, text in groups.items():
        length = max(LABEL, len(label)) + 2 + len(text)
        if used + length > width:
            rows.append(())
            used = 0
        padded = min((length // TAB + 1) * TAB, max(length, width - used))
        rows[-1] += _answer(label, "strong", text + " " * (padded - length))
        used += padded
    return rows


def _listed(scene: Scene, figures: list[Measured], width: int) -> str:
    """Joins as many figures as fit into ``width``, and at least the first."""
    words = [
        labelled(figure, scene.service, scene.now_us)
        + bound_note(figure.name, scene.reading.faults)
        for figure in figures
    ]
    if figures and figures[0].name in MAIN_RATES:
        words = [f"{METRICS[figure.metric.repeats].label} {figure}" for figure in figures]
        words[0] = f"the largest has {words[0]}"
    while words[1:] and len(", ".join(words)) > width:
        words.pop()
    return ", ".join(words) or "-"


def _answer(label: str, style: str, *spans: str | tuple[str, str]) -> Row:
    return row(span(f" {label:<{LABEL}}", style), " ", *spans)


def _paragraph(label: str, style: str, text: str, width: int, ink: str = "") -> list[Row]:
    """Wraps sentences beside their label; there are no rows without a text."""
    rows = []
    for line in wrapped(text, width - LABEL - 2, len(text)):
        rows.append(_answer(label, style if label else "", span(line, ink)))
        label = ""
    return rows


def _money(scene: Scene, width: int) -> list[Row]:
    """The status line MONEY: whether all balances add up to the issued amounts, and then the value
    that is overdue, is waiting or has failed."""
    money = scene.model.money
    unequal = money.unequal()
    broken = [p for p in scene.properties if p.is_unsafe]
    if unequal or money.half_settled or money.overdrawn or broken or scene.fork:
        words = [f"balances of {', '.join(unequal)} don't add up"] if unequal else []
        words += [f"{money.half_settled} half-settled trades"] if money.half_settled else []
        words += [f"{money.overdrawn} overdrawn"] if money.overdrawn else []
        if broken:
            names = first_few(p.name for p in sorted(broken, key=lambda p: p.kind != "money"))
            words.append(f"{listed(names)} violated")
        reasons = "; ".join(words) or "honest nodes hold different ledgers"
        return _paragraph("MONEY", "alarm", f"✗ NOT SAFE: {reasons}", width, "bad")
    if scene.info.has_assets and (harm := _harm(scene)):
        is_overdue = any(item.is_overdue for item in scene.market.held[:1])
        style, ink = ("alarm", "bad") if is_overdue else ("warn", "warn")
        return _paragraph("MONEY", style, f"✓ safe, but {harm}", width, ink)
    ledger = scene.ledger
    words_ = ": balances add up, no overdrafts"
    if money.dvp["proposed"]:
        words_ = ": balances add up, no trade is half-settled"
    if ledger.coupons_due:
        words_ += f", {plural(ledger.coupons_due, 'coupon')} due"
    return _paragraph("MONEY", "calm", f"✓ safe{words_}", width)


def _harm(scene: Scene) -> str:
    """Describes the money that waits now or has failed, and else any lasting change of balances."""
    market, changes = scene.market, scene.reading.changes
    if scene.mode != "OVER":
        return market_wording.harm(market) or credit_wording.overnight(market.money)
    harm = wording.failed(market.money)
    if not harm and market.held:
        harm = wording.still_open(market.money)
    harm = harm or credit_wording.overnight(market.money)
    return harm or (wording.changed(changes) if changes else "")


def _past_delays(scene: Scene) -> str:
    """Describes the money that has settled late or, if there is none, later than planned."""
    if not scene.info.has_assets:
        return ""
    market = scene.market
    if market.is_late:
        return wording.late(market.money)
    return wording.delayed(market.money) if market.is_delayed else ""


def _service(scene: Scene, width: int) -> Row:
    """The status line on availability: any impairment, and the figures."""
    service = scene.service
    if not service.periods:
        return _answer("SERVICE", "calm", "starting")
    now, figures = service.periods[-1], scene.figures[SERVICE]
    space = width - LABEL - 2
    state = "" if now.state == "serving" else f"{seconds(now.length_us)} {now}; "
    if state and len(state + _listed(scene, figures, width)) > space:
        state = f"{LABELS[now.state]}; "
    if service.hours and scene.mode != "OVER" and scene.now_us not in service.hours:
        is_extended = scene.info.has_assets and scene.market.extended_until_us
        hours = "day extended" if is_extended else "market closed"
        state = f"{hours}; {LABELS[now.state]}; " if state else f"{hours}; "
    words = f"{state}{_listed(scene, figures, space - len(state))}"
    style = "alarm" if now.state in OUTAGE_STATES else "calm" if now.state == "serving" else "warn"
    return _answer("SERVICE", style, words)

"""The dashboard's top line, and the notes of its consensus view.

A *note* is a labelled sentence or list of figures, such as ``NOW  v0 leads view 0``. The notes
stand below the *tiles*, the four boxes with the main figures. A ``Scene`` has the data of one
frame, and ``scene.mode`` is the state of the playback, one of the keys of ``MARKS``.
"""

from collections.abc import Sequence
from typing import Final

from chainsim.dashboard.model.facts import column_time
from chainsim.dashboard.model.readings import SERVICE
from chainsim.dashboard.model.scene import Scene, Statement
from chainsim.dashboard.model.vitals import money_safety
from chainsim.dashboard.panels.rows import Row, fitting, length_of, row, span, spread, wrap_lines
from chainsim.dashboard.sentences import situation
from chainsim.dashboard.sentences.health import causes
from chainsim.results.values.measured import Measured
from chainsim.results.values.service.periods import LABELS, OUTAGE_STATES
from chainsim.results.values.window import labelled_figure
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import seconds
from chainsim.support.text.rejections import rejected
from consensus.declaring.lookup import PROTOCOLS
from scenarios.tables.metrics import METRICS

LABEL: Final = 8
"""Width of the label of a note."""
MAIN_RATES: Final = ("main_offered_rate", "main_final_rate")
"""The names of two figures: the rates at which the largest workload is submitted and finalised."""
TONES: Final = {"good": ("✓", "calm"), "warning": ("!", "warn"), "bad": ("✗", "bad")}
"""(symbol, style) of each tone of a verdict."""
TAB: Final = 40
"""Rows of figures begin at multiples of this column, and so stay in place as values change."""
MARKS: Final = {"running": "▶", "PAUSED": "‖", "OVER": "■", "ahead": "▶▶", "again": "◀◀"}
"""The symbol of each playback mode. "ahead" seeks forwards; "again" re-executes after a rewind."""


def header(scene: Scene, width: int) -> Row:
    """Draws the top line: the run, its block and view, the clock and the playback."""
    info, mode = scene.info, scene.mode
    state = {"ahead": "seeking", "again": "executing again"}.get(mode, mode)
    if mode == "running":
        state = scene.stretch or f"{state} {scene.speed}"
    mark = MARKS[mode]
    if scene.is_working:
        mark, state = MARKS["PAUSED"], "working"
    is_close_up = mode == "PAUSED" and (scene.zoom_us or scene.tab == "consensus")
    time = row(span(column_time(info.clock, scene.now_us, 6 if is_close_up else 3), "strong"))
    if not info.clock.is_real:
        # A run goes on beyond its duration while its checks wait for the network to settle.
        total = f" of {info.duration_us // 1_000_000}" if scene.now_us <= info.duration_us else ""
        time += row(span(f"{total} s", "dim"))
    right = row(" ", *time, "  ", span(f" {mark} {state} ", "selected"), " ")
    name = row(span(f"  {'replay of ' if scene.recorded else ''}{info.scenario}", "strong"))
    progress = row(span("  block ", "dim"), f"{scene.model.height}")
    progress += row(span(info.say("  view "), "dim"), str(scene.view))
    name = spread(name, (), min(length_of(name), max(12, width - length_of(progress + right))))

    # The optional parts get the remaining space in this order. Each is shown whole or dropped,
    # except that the date may shrink to its weekday.
    protocol, day = scene.scenario.consensus.protocol, scene.ledger.day
    why = " (extended by --live)" if scene.is_lengthened else ""
    has_limit = info.clock.is_real and mode != "OVER"
    optional = {
        "stop": f"  stops at: {scene.breakpoint}" if scene.breakpoint else "",
        "date": f"  {scene.today:%a %F}" if scene.today else "",
        "protocol": f"  {protocol.upper() if protocol in PROTOCOLS else protocol}",
        "seed": f"  seed {info.seed}",
        "day": f"  ledger day {day}" if day and day != scene.today else "",
        "end": f"  until {info.clock.at(info.duration_us)}{why}" if has_limit else "",
    }
    if info.is_short or not info.clock.is_real:  # the date matters only if days pass
        optional = {key: optional[key] for key in ("stop", "protocol", "seed")} | optional
    space = width - length_of(name + progress + right)
    for key, text in optional.items():
        weekday = [text[: len("  Mon")]] if key == "date" and not info.is_short else []
        optional[key] = fitting([text, *weekday, ""], max(0, space))
        space -= len(optional[key])
    before = span(optional["protocol"] + optional["seed"], "dim")
    after = span(optional["stop"] + optional["day"] + optional["end"], "dim")
    return spread(
        row(*name, before, *progress, after), row(span(optional["date"], "dim"), *right), width
    )


def notes(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the sentences that the tiles have no room for, in at most ``height`` rows. Each is
    shown whole or not at all.

    - NOW: who leads, and what the next block waits for.
    - CAUSE: the cause of the present state, if it is too long for its usual single line.
    - CENSORED: the oldest request that Byzantine validators keep out of the ledger.
    - ATTACK: what each Byzantine validator has done. FORGED counts the rejected forgeries.
    - MONEY: why money is not safe.
    - SERVICE, FINALITY, USERS, LOAD and MARKET: the summary's figures so far.
    """
    cause = next(causes(scene))
    now = f"{situation.leader(scene)} {situation.describe_progress(scene)}"
    parts = [
        _paragraph("NOW", "strong", now, width),
        _verdict_rows(scene.verdict[:1], width),
        _money_rows(scene, width),
        _paragraph("CENSORED", "bad", situation.describe_censorship(scene), width),
        _verdict_rows(scene.verdict[1:], width),
        _paragraph("CAUSE", "warn", cause if len(cause) > width - 2 else "", width),
        _paragraph("ATTACK", "warn", situation.attacks(scene), width),
        _paragraph("FORGED", "warn", sentences([rejected(scene.probe.rejected)]), width),
    ]
    parts += [[line] for line in (_service_row(scene, width), *_figure_rows(scene, width))]
    rows: list[Row] = []
    for part in parts:
        if len(rows) + len(part) <= height:
            rows += part
    return rows


def _verdict_rows(statements: Sequence[Statement], width: int) -> list[Row]:
    """The notes on the run's result, and on whether a replay matches its recording."""
    rows = []
    for label, tone, text, *_ in statements:
        mark, style = TONES[tone]
        text_style = "warn" if tone == "warning" else ""
        rows += _paragraph(
            label or "DETAIL", style, f"{mark} {text}" if label else text, width, text_style
        )
    return rows


def _figure_rows(scene: Scene, width: int) -> list[Row]:
    """Lays out the groups of figures, except availability, side by side where they fit."""
    read_us, space = scene.reading.requests.end_us, width - LABEL - 2
    lead = f"at {scene.info.clock.time(read_us)}: " if scene.has_old_figures else ""
    groups = {}
    for name, figures in scene.figures.items():
        if name != SERVICE:
            label = "WORKLOAD" if figures and figures[0].name in MAIN_RATES else name.upper()
            groups[label] = lead + _join_figures(
                scene, figures, space - len(lead) - max(0, len(label) - LABEL)
            )
    # Fill rows from left to right, and pad each group up to the next multiple of `TAB`.
    rows: list[Row] = []
    used = width
    for label, text in groups.items():
        length = max(LABEL, len(label)) + 2 + len(text)
        if used + length > width:
            rows.append(())
            used = 0
        padded = min((length // TAB + 1) * TAB, max(length, width - used))
        rows[-1] += _note_row(label, "strong", text + " " * (padded - length))
        used += padded
    return rows


def _join_figures(scene: Scene, figures: list[Measured], width: int) -> str:
    """Joins as many figures as fit into ``width``, and at least the first."""
    words = [labelled_figure(figure, scene.service, scene.now_us) for figure in figures]
    if figures and figures[0].name in MAIN_RATES:
        words = [f"{METRICS[figure.metric.repeats].label} {figure}" for figure in figures]
        words[0] = f"the largest has {words[0]}"
    while words[1:] and len(", ".join(words)) > width:
        words.pop()
    return ", ".join(words) or "-"


def _note_row(label: str, style: str, *spans: str | tuple[str, str]) -> Row:
    """One row of a note: the label, and the text beside it."""
    return row(span(f" {label:<{LABEL}}", style), " ", *spans)


def _paragraph(label: str, style: str, text: str, width: int, ink: str = "") -> list[Row]:
    """Wraps a note's text beside its label; an empty text gives no rows. ``style`` colours the
    label, and ``ink`` the text."""
    rows = []
    for line in wrap_lines(text, width - LABEL - 2, len(text)):
        rows.append(_note_row(label, style if label else "", span(line, ink)))
        label = ""
    return rows


def _money_rows(scene: Scene, width: int) -> list[Row]:
    """The note MONEY, on why money is not safe; no rows if it is."""
    if money_safety(scene).is_safe:
        return []
    money = scene.model.money
    unequal = money.unequal()
    words = [f"balances of {', '.join(unequal)} don't add up"] if unequal else []
    words += [f"{money.half_settled} half-settled trades"] if money.half_settled else []
    words += [f"{money.overdrawn} overdrawn"] if money.overdrawn else []
    if broken := scene.unsafe_checks:
        names = first_few(p.name for p in sorted(broken, key=lambda p: p.kind != "money"))
        words.append(f"{join_with_and(names)} violated")
    reasons = "; ".join(words) or "honest nodes hold different ledgers"
    return _paragraph("MONEY", "bad", reasons, width, "bad")


def _service_row(scene: Scene, width: int) -> Row:
    """The note on availability: any impairment, and the figures."""
    service = scene.service
    if not service.periods:
        return _note_row("SERVICE", "calm", "starting")
    now, figures = service.periods[-1], scene.figures[SERVICE]
    space = width - LABEL - 2
    # Lead with the present state unless it is normal, in short form if space is tight.
    state = "" if now.state == "serving" else f"{seconds(now.length_us)} {now}; "
    if state and len(state + _join_figures(scene, figures, width)) > space:
        state = f"{LABELS[now.state]}; "
    if service.hours and scene.mode != "OVER" and scene.now_us not in service.hours:
        is_extended = scene.info.has_assets and scene.market.extended_until_us
        hours = "day extended" if is_extended else "market closed"
        state = f"{hours}; {LABELS[now.state]}; " if state else f"{hours}; "
    words = f"{state}{_join_figures(scene, figures, space - len(state))}"
    style = "bad" if now.state in OUTAGE_STATES else "calm" if now.state == "serving" else "warn"
    return _note_row("SERVICE", style, words)

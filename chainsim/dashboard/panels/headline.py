"""The top of the screen: the header bar and the status lines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from itertools import pairwise
from typing import Final

from chainsim.dashboard.blockers import LABEL, Group, blocker_lines, fitted
from chainsim.dashboard.market import wording as market_wording
from chainsim.dashboard.probe import NodeProbe
from chainsim.dashboard.readings import SERVICE
from chainsim.dashboard.rows import Row, cells, row, span, wrapped
from chainsim.dashboard.scene import Scene, most_common_view
from chainsim.dashboard.view_causes import causes, fault_words, why
from chainsim.dashboard.wording import stamp, with_names
from chainsim.results.measured import Measured
from chainsim.results.money.summary import credit_wording, wording
from chainsim.results.money.summary.values import Column
from chainsim.results.service.periods import LABELS, OUTAGE_STATES, Service, State
from chainsim.results.validators.coalitions import Coalition
from chainsim.text.quantities import plural, seconds

NO_PROPOSALS: Final = "nothing is proposed until the view changes"
SAFE: Final = "; balances are safe"
TONES: Final = {"good": ("✓", "calm"), "warning": ("!", "warn"), "bad": ("✗", "alarm")}
"""(symbol, style) of each tone of a verdict."""
TAB: Final = 40
"""Rows of figures begin at multiples of this column, and so stay in place as values change."""
SERVICE_MARKS: Final = {
    "serving": ("▁", "ok"),
    "saturated": ("░", "warn"),
    "stalled": ("▒", "warn"),
    "changing-leader": ("▓", "warn"),
    "no-quorum": ("█", "bad"),
}
"""(symbol, style) of each state of the service timeline."""
CLOSED_MARK: Final = ("·", "dim")
MARKS: Final = {"running": "▶", "PAUSED": "‖", "OVER": "■", "ahead": "▶▶", "again": "◀◀"}


def header(scene: Scene, width: int, _height: int) -> list[Row]:
    """Draws the header bar: scenario, playback state, time, height and view."""
    mode = scene.mode
    state = {"ahead": "seeking", "again": "executing again"}.get(mode, mode)
    if mode == "running":
        state = scene.stretch or f"{state} {scene.speed}"
    state = f"{MARKS[mode]} {state}"
    what = "replay of " if scene.recorded else ""
    clock, end_us, day = scene.info.clock, scene.info.duration_us, scene.ledger.day
    time = stamp(clock, scene.now_us, 6 if mode == "PAUSED" else 3)
    if clock.is_real:
        time = f"{scene.today:%a} " * scene.shows_market + f"{scene.today} {time}"
    else:
        time += f" of {end_us // 1_000_000} s" + (f" ({scene.today})" if scene.today else "")
    pieces = [
        f" {what}{scene.info.scenario}",
        *((time, state) if scene.shows_market else (state, time)),
        f"height {scene.model.height}",
        scene.info.say("view {}", scene.view),
        f"stops at: {scene.breakpoint}" if scene.breakpoint else "",
        f"ledger day {day}" if day and day != scene.today else "",
        f"until {clock.at(end_us)}" if clock.is_real else "",
        f"seed {scene.info.seed}",
    ]
    text = pieces[0]
    for piece in pieces[1:]:
        if piece and len(text) + len(piece) + 2 <= width:
            text += f"  {piece}"
    return [row(span(cells(text, width), "bar"))]


def answers(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the status lines: primary, quorum margin, faults, money, figures and verdict."""
    rows = [_leading(scene), _quorum(scene, width), _out(scene, width), _money(scene, width)]
    verdict = verdict_rows(scene, width)
    if height > len(rows) + len(verdict):
        rows[2:2] = _blockers(scene, width)
        rows.append(_service(scene, width))
        space = height - len(rows) - len(verdict)
        rows += [*_figures(scene, width), *[()] * space][:space]
    return [*rows, *verdict][:height]


def verdict_rows(scene: Scene, width: int) -> list[Row]:
    """The status lines on the run's result, and on whether a replay matches its recording."""
    rows = []
    for label, tone, text in scene.verdict:
        mark, style = TONES[tone]
        first, *rest = wrapped(f"{mark} {text}" if label else text, width - LABEL - 2, 2)
        ink = "warn" if tone == "warning" else ""
        rows.append(_answer(label, style if label else "", span(first, ink)))
        rows += [_answer("", "", span(line, ink)) for line in rest]
    return rows


def _figures(scene: Scene, width: int) -> list[Row]:
    """Lays out the header's groups of figures, except availability, side by side where they fit."""
    read_us, space = scene.reading.requests.end_us, width - LABEL - 2
    is_old = read_us < scene.now_us and scene.mode != "OVER"
    lead = f"at {scene.info.clock.time(read_us)}: " if is_old else ""
    groups = {
        name.upper(): lead + _listed(own, space - len(lead))
        for name, own in scene.figures.items()
        if name != SERVICE
    }
    rows: list[Row] = []
    used = width
    for label, text in groups.items():
        length = LABEL + 2 + len(text)
        if used + length > width:
            rows.append(())
            used = 0
        padded = min((length // TAB + 1) * TAB, max(length, width - used))
        rows[-1] += _answer(label, "strong", text + " " * (padded - length))
        used += padded
    return rows


def _listed(figures: list[Measured], width: int) -> str:
    """Joins as many figures as fit into ``width``, and at least the first."""
    words = [f"{it.metric.short} {it}" for it in figures]
    while words[1:] and len(", ".join(words)) > width:
        words.pop()
    return ", ".join(words) or "-"


def _answer(label: str, style: str, *spans: str | tuple[str, str]) -> Row:
    return row(span(f" {label:<{LABEL}}", style), " ", *spans)


def _leading(scene: Scene) -> Row:
    if scene.view_change:
        return _view_change(scene)
    if not scene.primary:
        history = scene.model.history
        failed = history.failed_elections(history.leads[-1].at_us, scene.now_us)
        state = span(f"⟳ electing a leader for term {scene.view}", "warn")
        count = f"; {plural(failed, 'election')} failed" if failed else ""
        return _answer(scene.info.say("VIEWS"), "alarm", state, count)
    primary = next((node for node in scene.probe.nodes if node.id == scene.primary), None)
    wrong = _faults(scene, primary)
    words = scene.info.say(" leads view {}; height {} is next", scene.view, scene.model.height + 1)
    if wrong:
        effect = scene.info.say(next(iter(wrong.values())))
        words = scene.info.say(" of view {} is {}: {}", scene.view, " ".join(wrong), effect)
    style = "warn" if wrong else "calm"
    spans: list[str | tuple[str, str]] = [span(f"★ {scene.primary}", "primary"), words]
    ahead = [node for node in scene.changing if node.view > scene.view]
    if ahead:
        names = ", ".join(scene.info.say("{} (view {})", node.id, node.view) for node in ahead)
        spans.append(span(scene.info.say("; a higher view is wanted only by {}", names), "dim"))
    else:
        since = _since(scene)
        spans.append(span(f"; {since}" if since else "", "dim"))
    return _answer(scene.info.say("PRIMARY"), style, *spans)


def _since(scene: Scene) -> str:
    """Describes when and why the current primary took over; empty if it has led from the start."""
    model, clock = scene.model, scene.info.clock
    epoch = model.committee.epoch
    changes = (c for c in reversed(model.view_changes) if c.committee.epoch == epoch)
    change = next((c for c in changes if c.view <= scene.view or scene.info.protocol.rounds), None)
    if change is None:
        return f"new committee since {clock.at(model.history.entered[epoch])}" if epoch else ""
    if change.entered_us is None:
        return scene.info.say(
            "a change to view {} began at {}", change.view, clock.at(change.started_us)
        )
    since = f"since {clock.at(change.entered_us)}"
    found = why(model.history, change, clock)
    if found is None:
        return f"{since}: {with_names(change.cause)}" if change.cause else since
    return f"{since}, {'as ' if found.verb else ''}{fault_words(change, found, past=True)}"


def _view_change(scene: Scene) -> Row:
    wanted, calling = most_common_view(node for node in scene.changing if node.view > scene.view)
    committee = scene.committee
    key = (committee.epoch, wanted)
    changes = reversed(scene.model.view_changes)
    change = next((c for c in changes if (c.committee.epoch, c.view) == key), None)
    words = scene.info.say("⟳ changing to view {}: ", wanted)
    count = f". {calling} want it, {committee.quorum} needed"
    count += f"; {scene.model.history.leader(committee, wanted)} would lead"
    reason = causes(scene.model.history, change, scene.info.clock) if change else "no cause given"
    return _answer(scene.info.say("VIEWS"), "alarm", span(words, "warn"), reason, count)


def _shortfall(scene: Scene) -> str:
    """Describes by how much the validators miss a quorum."""
    margin = scene.margin
    needed, able = f"{margin.quorum} must take part", margin.quorum - margin.short
    sides = [len(side) for side in margin.sides]
    if margin.needs_byzantine:
        return f"DEPENDS ON Byzantine votes: {needed}, at most {able} honest ones do"
    if sides and sides[0] >= margin.quorum:
        return f"HALTED: {needed}, but too many links are cut"
    if len(sides) > 1:
        return f"HALTED: {needed}, but the network is split {' | '.join(map(str, sides))}"
    return f"HALTED: {needed}, {able} do: {margin.short} short"


def _blockers(scene: Scene, width: int) -> list[Row]:
    label = "MISSING" if scene.margin.needs_byzantine else "BLOCKED"
    return [
        _answer("", "", span(line, "bad")) if number else _answer(label, "alarm", span(line, "bad"))
        for number, line in enumerate(blocker_lines(scene, width))
    ]


def _quorum(scene: Scene, width: int) -> Row:
    margin = scene.margin
    if margin.halted:
        return _answer("QUORUM", "alarm", span(_shortfall(scene), "bad"))
    part = len(margin.taking_part)
    some = "1 more failure halts it" if margin.more == 1 else f"{margin.more} more failures halt it"
    roles = ", or ".join(" + ".join(c.groups) for c in margin.coalitions[:6])
    if margin.more == 1:
        enough = "any" if margin.anyone else f"any of {', '.join(margin.critical)}"
    elif margin.anyone:
        several = len({role for c in margin.coalitions for role in c.groups}) > 1
        enough = f"any {margin.more}" + (f"; by role: {roles}" if several else "")
    else:
        enough = roles
    words = f" ({enough})"
    lead = f"{part} of {margin.n} take part, {margin.quorum} needed; "
    style = "warn" if margin.more == 1 else "calm"
    if len(lead + some + words) > width - LABEL - 2:
        lead = f"{part} of {margin.n}, {margin.quorum} needed; "
        some = f"{margin.more} more halt{'s' if margin.more == 1 else ''} it"
        present = {node.role for node in scene.info.nodes if node.id in margin.taking_part}
        # If any k validators suffice, k roles with one validator each add no information.
        informative = [
            c for c in margin.coalitions if not margin.anyone or len(c.groups) < c.members
        ]
        roles = summarise_roles(informative, present)
        if margin.more == 1:
            words = f": {enough}"
        elif margin.anyone:
            words = f": any {margin.more}" + (f", or {roles}" if roles else "")
        else:
            words = f": {roles}"
    return _answer("QUORUM", style, lead, span(some, "strong"), words)


def summarise_roles(coalitions: Sequence[Coalition], present: Collection[str]) -> str:
    """Lists the validator roles whose outage, alone or in pairs, halts the network."""
    alone = [c.groups[0] for c in coalitions if len(c.groups) == 1]
    pairs = [c.groups for c in coalitions if len(c.groups) == 2]
    found = [f"{role} alone" for role in alone]
    while pairs:
        counts = Counter(role for pair in pairs for role in pair)
        role = max(counts, key=lambda one: (counts[one], one))
        others = [a if b == role else b for a, b in pairs if role in (a, b)]
        with_all = set(others) == set(present) - {role} and len(others) > 1
        found.append(f"{role} + {'any other role' if with_all else '/'.join(others)}")
        pairs = [pair for pair in pairs if role not in pair]
    return ", ".join(found) or " + ".join(coalitions[0].groups if coalitions else ())


def _out(scene: Scene, width: int) -> Row:
    found: dict[str, list[str]] = {}
    for node in scene.probe.nodes:
        if labels := " ".join(_faults(scene, node)):
            name = node.id if node.id in scene.committee else f"{node.id} (observer)"
            found.setdefault(labels, []).append(name)
    if not found:
        nodes = "validators" if scene.shows_market else "nodes"  # a party may still be down
        return _answer("OUT", "calm", f"none: all {nodes} are up and connected")
    groups = [Group(ids, f" {what}") for what, ids in found.items()]
    return _answer("OUT", "warn", *fitted("", groups, width - LABEL - 2, 1))


def _money(scene: Scene, width: int) -> Row:
    money = scene.model.money
    unequal = money.unequal()
    broken = [p for p in scene.properties if p.breaches and p.kind in ("money", "safety")]
    if unequal or money.half_settled or money.overdrawn or broken:
        words = [f"supply of {', '.join(unequal)} unequal"] if unequal else []
        words += [f"{money.half_settled} half-settled DvPs"] if money.half_settled else []
        words += [f"{money.overdrawn} overdrawn"] if money.overdrawn else []
        words += [f"{p.name} violated" for p in sorted(broken, key=lambda p: p.kind != "money")]
        return _answer("MONEY", "alarm", span("✗ NOT SAFE: " + "; ".join(words), "bad"))
    if scene.info.has_assets and (harm := _harm(scene, width - LABEL - 4)):
        if any(item.is_overdue for item in scene.market.held[:1]):
            return _answer("MONEY", "alarm", span(f"✗ {harm}", "bad"))
        return _answer("MONEY", "warn", span(f"! {harm}", "warn"))
    ledger = scene.ledger
    words_ = ": supply equal, no overdrafts"
    if money.dvp["proposed"]:
        words_ = f": supply equal, 0 of {money.dvp['settled']:,} DvPs half-settled"
    if ledger.cap_cents and ledger.series:
        tenths = ledger.cap_used_cents * 1000 // ledger.cap_cents
        words_ += (
            f", cap {tenths // 10}.{tenths % 10} %, {plural(ledger.coupons_due, 'coupon')} due"
        )
    return _answer("MONEY", "calm", span("✓ safe", "ok"), words_)


def _harm(scene: Scene, width: int) -> str:
    """Describes the money that is harmed or, if there is none, delayed. Empty if all is well."""
    market = scene.market
    if scene.mode == "OVER":
        harm = _final_harm(scene, width)
    else:
        harm = market_wording.harm(market)
        if harm and len(harm + SAFE) <= width:
            harm += SAFE
    harm = harm or credit_wording.overnight(market.money)
    return harm or (wording.delayed(market.money) if market.is_delayed else "")


def _final_harm(scene: Scene, width: int) -> str:
    """The summary's words on the money that failed or was late, shortened if ``width`` requires
    it. Without such money: on what still waits, or on the balances that the faults changed."""
    found, changes = scene.market.money, scene.reading.changes
    phrases: dict[Column, str] = {
        "failed": wording.failed(found),
        "late": wording.late(found) if scene.market.is_late else "",
    }
    words = "; ".join(filter(None, phrases.values()))
    if len(words) > width:
        words = "; ".join(
            f"{found.count(it):,} {it} ({wording.values(found, it, wording.MAX_ASSETS)})"
            for it in phrases
            if phrases[it]
        )
    if not words and scene.market.held:
        words = wording.still_open(found)
    words = words or credit_wording.overnight(found)
    return words or (wording.changed(changes) if changes else "")


def _service(scene: Scene, width: int) -> Row:
    """The status line on availability: a strip of past states, any impairment and the figures."""
    service = scene.service
    if not service.periods:
        return _answer("SERVICE", "calm", "starting")
    states = service.worst_states(max(10, (width - LABEL) // 5), service.length_us)
    edges = [service.length_us * cell // len(states) for cell in range(len(states) + 1)]
    strip = [
        span(*CLOSED_MARK if _is_closed(service, state, *times) else SERVICE_MARKS[state])
        for state, times in zip(states, pairwise(edges), strict=True)
        if state
    ]
    now, figures = service.periods[-1], scene.figures[SERVICE]
    space = width - LABEL - 3 - len(strip)
    state = "" if now.state == "serving" else f"{seconds(now.length_us)} {now}; "
    if state and len(state + _listed(figures, width)) > space:
        state = f"{LABELS[now.state]}; "
    if service.hours and scene.mode != "OVER" and scene.now_us not in service.hours:
        is_extended = scene.info.has_assets and scene.market.extended_until_us
        hours = "day extended" if is_extended else "market closed"
        state = f"{hours}; {LABELS[now.state]}; " if state else f"{hours}; "
    words = f" {state}{_listed(figures, space - len(state))}"
    style = "alarm" if now.state in OUTAGE_STATES else "calm" if now.state == "serving" else "warn"
    return _answer("SERVICE", style, *strip, words)


def _is_closed(service: Service, state: State, from_us: int, until_us: int) -> bool:
    """Whether a cell of the availability strip is outside market hours and has no outage."""
    return state == "serving" and from_us < until_us and not service.counted_us(from_us, until_us)


# Validator states


def _faults(scene: Scene, node: NodeProbe | None) -> dict[str, str]:
    """Maps each fault of a validator to its effect if that validator leads, worst first."""
    if node is None or not node.up:  # a party can be a committee member without running a node
        return {"DOWN": NO_PROPOSALS}
    late = "its proposals come late"
    states = (
        (node.halted, "HALTED", NO_PROPOSALS),
        (node.paused, "FROZEN", NO_PROPOSALS),
        (node.unable and not node.byzantine, "DISK FULL", NO_PROPOSALS),
        (node.id in scene.cut_off, "CUT OFF", "its proposals reach no quorum"),
        (node.loses_fsyncs, "LOSING WRITES", "if it crashes, it forgets what it signed"),
        (node.byzantine, "BYZANTINE", "it may propose anything, or nothing"),
        (node.slow > 1, f"SLOW x{node.slow}", late),
        (node.slow_disk > 1 and node.slow <= 1, f"SLOW DISK x{node.slow_disk}", late),
    )
    return {label: consequence for holds, label, consequence in states if holds}


def state_of(scene: Scene, node: NodeProbe) -> tuple[str, str, str]:
    """(symbol, label, style) of a validator's state; faults take precedence over its role."""
    if not node.up:
        return "✗", "DOWN", "alarm"
    if labels := " ".join(_faults(scene, node)):
        bad = node.byzantine or node.halted or node.loses_fsyncs
        mark = "!" if bad else "≠" if node.id in scene.cut_off else "‖"
        return mark, labels, "bad" if bad else "fault"
    if not node.active and node.epoch == scene.committee.epoch and node.view > scene.view:
        return "⟳", scene.info.say("changing view"), "warn"
    if node.id not in scene.committee:  # observers sync only at checkpoints, so lag is normal
        return "·", "observer", "dim"
    behind = scene.model.height - node.executed
    if behind > 2:
        return "↑", f"behind {behind}", "warn"
    if node.id == scene.primary:
        return "★", scene.info.say("primary"), "primary"
    return "·", scene.info.say("backup"), "ok"

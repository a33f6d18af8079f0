"""The top of the screen: the header bar and the status lines."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from typing import Final

from chainsim.dashboard.blockers import LABEL, blocker_lines, fitted
from chainsim.dashboard.probe import NodeProbe
from chainsim.dashboard.rows import Row, cells, row, span
from chainsim.dashboard.scene import Scene
from chainsim.dashboard.view_causes import causes, fault_words, why
from chainsim.dashboard.wording import clock
from chainsim.results.coalitions import Coalition
from chainsim.results.history import History, ViewChange
from chainsim.results.obligations import wording
from chainsim.results.obligations.values import BREACHES
from chainsim.results.service.periods import OUTAGE_STATES
from chainsim.text.quantities import ppm_percent, seconds

CONSEQUENCES: Final = {
    "DOWN": "nothing is proposed until the view changes",
    "HALTED": "nothing is proposed until the view changes",
    "FROZEN": "nothing is proposed until the view changes",
    "DISK FULL": "nothing is proposed until the view changes",
    "CUT OFF": "its proposals reach no quorum",
    "LOSING WRITES": "if it crashes, it forgets what it signed",
    "BYZANTINE": "it may propose anything, or nothing",
    "": "its proposals come late",
}
"""State of a faulty primary -> its consequence."""
SERVICE_MARKS: Final = {
    "serving": ("▁", "ok"),
    "saturated": ("░", "warn"),
    "stalled": ("▒", "warn"),
    "changing-leader": ("▓", "warn"),
    "no-quorum": ("█", "bad"),
}
"""(symbol, style) of each state of the service timeline."""
MARKS: Final = {"running": "▶", "PAUSED": "‖", "OVER": "■", "ahead": "▶▶", "again": "◀◀"}


def header(scene: Scene, width: int, _height: int) -> list[Row]:
    """Draws the header bar: scenario, playback state, time, height and view."""
    mode = scene.mode
    state = {"ahead": "seeking", "again": "executing again"}.get(mode, mode)
    if mode == "running":
        state += f" {scene.speed}"
    day = f"{scene.ledger.day}" if scene.ledger.day else ""
    what = "replay of " if scene.recorded else ""
    digits = 6 if mode == "PAUSED" else 3
    pieces = [
        f" {what}{scene.info.scenario}",
        f"{MARKS[mode]} {state}",
        f"{clock(scene.now_us, digits)} of {clock(scene.info.duration_us, 0)} s",
        f"height {scene.model.height}",
        f"view {scene.view}",
        f"stops at: {scene.breakpoint}" if scene.breakpoint else "",
        day,
        f"seed {scene.info.seed}",
    ]
    text = pieces[0]
    for piece in pieces[1:]:
        if piece and len(text) + len(piece) + 2 <= width:
            text += f"  {piece}"
    return [row(span(cells(text, width), "bar"))]


def answers(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the status lines: primary, quorum margin, faulty validators, money and service."""
    rows = [_leading(scene), _quorum(scene, width), _out(scene, width), _money(scene)]
    if height > len(rows) + bool(scene.verdict):
        rows[2:2] = _blockers(scene, width)
        rows.append(_service(scene, width))
    if scene.verdict:
        rows.append(_answer("RESULT", "alarm" if scene.bad else "calm", scene.verdict))
    return rows[:height]


def _answer(label: str, style: str, *spans: str | tuple[str, str]) -> Row:
    return row(span(f" {label:<{LABEL}}", style), " ", *spans)


def _leading(scene: Scene) -> Row:
    if scene.view_change:
        return _view_change(scene)
    primary = next((node for node in scene.probe.nodes if node.id == scene.primary), None)
    wrong = "DOWN"  # a party can be a committee member without running a node
    if primary is not None:
        wrong = _fault_labels(scene, primary)
    words = f" leads view {scene.view}; height {scene.model.height + 1} is next"
    if wrong:
        follows = next((what for state, what in CONSEQUENCES.items() if state in wrong), "")
        words = f" of view {scene.view} is {wrong}: {follows}"
    style = "warn" if wrong else "calm"
    spans: list[str | tuple[str, str]] = [span(f"★ {scene.primary}", "primary"), words]
    ahead = [node for node in scene.changing if node.view > scene.view]
    if ahead:
        names = ", ".join(f"{node.id} (view {node.view})" for node in ahead)
        spans.append(span(f"; a higher view is wanted only by {names}", "dim"))
    else:
        since = _since(scene)
        spans.append(span(f"; {since}" if since else "", "dim"))
    return _answer("PRIMARY", style, *spans)


def _since(scene: Scene) -> str:
    """Describes when and why the current primary took over; empty if it has led from the start."""
    model = scene.model
    epoch = model.committee.epoch
    change = next((c for c in reversed(model.view_changes) if c.committee.epoch == epoch), None)
    if change is not None:
        return _last_change(model.history, change)
    return f"new committee since {clock(model.history.entered[epoch], 1)} s" if epoch else ""


def _last_change(history: History, change: ViewChange) -> str:
    if change.entered_us is None:
        return f"a change to view {change.view} began at {clock(change.started_us, 1)} s"
    since = f"since {clock(change.entered_us, 1)} s"
    found = why(history, change)
    if found is None:
        return f"{since}: {change.cause}"
    return f"{since}, {'as ' if found.verb else ''}{fault_words(change, found, past=True)}"


def _view_change(scene: Scene) -> Row:
    wanted = max(node.view for node in scene.changing)
    calling = sum(1 for node in scene.changing if node.view == wanted)
    committee = scene.committee
    key = (committee.epoch, wanted)
    changes = reversed(scene.model.view_changes)
    change = next((c for c in changes if (c.committee.epoch, c.view) == key), None)
    words = f"⟳ changing to view {wanted}: "
    count = f". {calling} want it, {committee.quorum} needed"
    count += f"; {scene.model.history.leader(committee, wanted)} would lead"
    reason = "no cause given" if change is None else causes(scene.model.history, change)
    return _answer("VIEWS", "alarm", span(words, "warn"), reason, count)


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
        if labels := _fault_labels(scene, node):
            name = node.id if node.id in scene.committee else f"{node.id} (observer)"
            found.setdefault(labels, []).append(name)
    if not found:
        return _answer("OUT", "calm", "none: all nodes are up and connected")
    groups = [(ids, f" {what}; ") for what, ids in found.items()]
    return _answer("OUT", "warn", *fitted("", groups, width - LABEL - 2, 1))


def _money(scene: Scene) -> Row:
    money = scene.model.money
    unequal = money.unequal()
    broken = [p for p in scene.properties if p.breaches and p.kind in ("money", "safety")]
    if unequal or money.half_settled or money.overdrawn or broken:
        words = [f"supply of {', '.join(unequal)} unequal"] if unequal else []
        words += [f"{money.half_settled} half-settled DvPs"] if money.half_settled else []
        words += [f"{money.overdrawn} overdrawn"] if money.overdrawn else []
        words += [f"{p.name} violated" for p in sorted(broken, key=lambda p: p.kind != "money")]
        return _answer("MONEY", "alarm", span("✗ NOT SAFE: " + "; ".join(words), "bad"))
    if scene.owed.count(*BREACHES):
        return _obligations(scene)
    ledger = scene.ledger
    words_ = ": supply equal, no overdrafts"
    if money.dvp["proposed"]:
        words_ = f": supply equal, 0 of {money.dvp['settled']} DvPs half-settled"
    if ledger.cap_cents and ledger.series:
        tenths = ledger.cap_used_cents * 1000 // ledger.cap_cents
        words_ += f", cap {tenths // 10}.{tenths % 10} %, {ledger.coupons_due} coupons due"
    return _answer("MONEY", "calm", span("✓ safe", "ok"), words_)


def _obligations(scene: Scene) -> Row:
    """The status line on payments that are unpaid, failed or late: counts, and the worst case."""
    owed = scene.owed
    worst = owed.totals[0]
    first, *others = (
        f"{owed.count(it):,} {wording.LABELS[it]}" for it in BREACHES if owed.count(it)
    )
    words = f" (also {', '.join(others)})" if others else ""
    words += f": {wording.money(worst)}, {wording.subject(worst)}, {wording.result(worst)}"
    if worst.outcome == "unpaid":
        return _answer("MONEY", "alarm", span(f"✗ {first}", "bad"), words)
    return _answer("MONEY", "warn", span(f"! {first}", "warn"), words)


def _service(scene: Scene, width: int) -> Row:
    """The status line on availability: a strip of past states, the uptime and any outage."""
    service = scene.service
    if not service.periods:
        return _answer("SERVICE", "calm", "starting")
    states = service.worst_states(max(10, (width - LABEL) // 4), service.length_us)
    strip = [span(*SERVICE_MARKS[state]) for state in states if state]
    now, longest = service.periods[-1], service.longest_outage()
    words = f" {ppm_percent(service.availability_ppm)} up; "
    if now.state != "serving":
        words += f"{seconds(now.length_us)} {now}"
    else:
        words += f"longest outage {seconds(longest.length_us)}" if longest else "no outage"
    style = "alarm" if now.state in OUTAGE_STATES else "calm" if now.state == "serving" else "warn"
    return _answer("SERVICE", style, *strip, words)


# Validator states


def _fault_labels(scene: Scene, node: NodeProbe) -> str:
    """Labels of the faults affecting a validator, worst first; empty if there are none."""
    if not node.up:
        return "DOWN"
    states = {
        "HALTED": node.halted,
        "BYZANTINE": node.byzantine,
        "LOSING WRITES": node.loses_fsyncs,
        "CUT OFF": node.id in scene.cut_off,
        "FROZEN": node.paused,
        "DISK FULL": bool(node.unable) and not node.byzantine,
        f"SLOW x{node.slow}": node.slow > 1,
        f"SLOW DISK x{node.slow_disk}": node.slow_disk > 1 and node.slow <= 1,
    }
    return " ".join(words for words, holds in states.items() if holds)


def state_of(scene: Scene, node: NodeProbe) -> tuple[str, str, str]:
    """(symbol, label, style) of a validator's state; faults take precedence over its role."""
    if not node.up:
        return "✗", "DOWN", "alarm"
    if labels := _fault_labels(scene, node):
        bad = node.byzantine or node.halted or node.loses_fsyncs
        mark = "!" if bad else "≠" if node.id in scene.cut_off else "‖"
        return mark, labels, "bad" if bad else "fault"
    if not node.active and node.epoch == scene.committee.epoch and node.view > scene.view:
        return "⟳", "changing view", "warn"
    if node.id not in scene.committee:  # observers sync only at checkpoints, so lag is normal
        return "·", "observer", "dim"
    behind = scene.model.height - node.executed
    if behind > 2:
        return "↑", f"behind {behind}", "warn"
    if node.id == scene.primary:
        return "★", "primary", "primary"
    return "·", "backup", "ok"

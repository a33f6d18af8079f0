"""Dashboard test support: a small scenario with a primary crash, and functions to drive it."""

import re
from functools import cache
from itertools import takewhile

from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.grid import grid_of
from chainsim.dashboard.model.facts import Tab
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.panels.palette import terminal_styles
from chainsim.dashboard.panels.rows import cells
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.support import wall_clock
from chainsim.trace.recorder import Recorder
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario

TEXT = """
schema = 6
name = "small"
title = "The primary crashes for a while"
seed = 3
duration = "20s"
ends_with_work = true
calendar.day = "20s"
validators = 4

[consensus]
request_timeout = "500ms"
view_change_timeout = "500ms"
signatures = "fast"

[network]
latency = { kind = "uniform", low = "5ms", high = "25ms" }

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "10/s"
start = "200ms"
stop = "4s"

[[faults]]
kind = "crash"
node = "v0"
at = "1s"
for = "1s"

[expect]
safety = "holds"
"""

EVENING = """
schema = 6
name = "evening"
duration = 2027-03-01T23:59:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00", extension = "3h" }
consensus.signatures = "fast"
network.latency = { kind = "constant", value = "5ms" }
validators = 4
faults = [{ kind = "crash", node = "ash", at = 2027-03-01T16:00:00, for = "2h" }]
expect.refusals = "report"  # The outage makes payments fail.

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "ash", name = "Primary Dealer One", role = "bank" },
  { id = "oak", name = "Sea View Bank", role = "bank" },
]
accounts = [
  { id = "ash/cash", owner = "ash", balance = ["900.00 EUR"] },
  { id = "oak/cash", owner = "oak" },
]

[[workload]]
kind = "days"
start = "500ms"

[[workload]]
kind = "script"
"""
"""A real day without its payments. Their payer is down from 16:00 to 18:00, across the close."""

PAYMENT = """
[[workload.steps]]
at = 2027-03-01T{}:00
from = "ash"
tx = "PAYMENT_QUEUE"
body = {{ source = "ash/cash", target = "oak/cash", amount = "{}.00 EUR" }}
"""
"""A step for ``EVENING``, with gaps for its time and its amount."""

STYLES = frozenset(terminal_styles())
EVER_NS = 10**18
HOUR_US = 3_600_000_000


@cache
def small(*lines: str) -> Scenario:
    """The small scenario, with extra lines of TOML appended."""
    return load_text(TEXT + "\n".join(lines))


def live(scenario: Scenario | None = None) -> LiveRun:
    return LiveRun(scenario or small(), Recorder)


def until(run: LiveRun, at_us: int) -> None:
    """Advances the run to ``at_us``."""
    run.advance(at_us, wall_clock.now_ns() + EVER_NS)


def in_view(app: App, tab: Tab) -> App:
    """Presses Tab until the dashboard shows one of its views."""
    tabs = app.run.model.info.tabs
    press(app, *["tab"] * ((tabs.index(tab) - tabs.index(app.tab)) % len(tabs)))
    return app


def karachi_down() -> App:
    """``sovereign-week`` on Thursday at 16:15; the user crashed Karachi at 15:00."""
    app = in_view(App(live(load("sovereign-week")), 1_000), "market")
    until(app.run, 87 * HOUR_US)
    for key in ("f", "2", "escape"):
        app.press(key)
    until(app.run, 88 * HOUR_US + HOUR_US // 4)
    return app


def arrive(run: LiveRun) -> None:
    """Completes the run's pending seek."""
    while not run.seek(wall_clock.now_ns() + EVER_NS):
        pass


def press(app: App, *keys: str) -> None:
    """Presses keys, and completes the seek that each may start."""
    for key in keys:
        app.press(key)
        while app.run.goal is not None:
            app.tick(wall_clock.now_ns() + EVER_NS)


def finish(run: LiveRun) -> RunResult:
    """Runs to the end."""
    arrive(run)
    until(run, run.scenario.duration)
    assert run.result is not None
    return run.result


def unwatched(scenario: Scenario) -> RunResult:
    """The result of saving, reloading and running a scenario without the dashboard."""
    return build(load_text(resolved_toml(scenario))).run()


@cache
def baseline() -> RunResult:
    """The result of the small scenario without the dashboard."""
    return unwatched(small())


def label(text: str, name: str) -> str:
    """The note with this label, joined with its continuations; empty if there is none."""
    found = re.search(rf"^ {name} +(.*(?:\n {{10}}\S.*)*)", text, re.MULTILINE)
    return " ".join(line.strip() for line in found[1].splitlines()) if found else ""


def note(app: App, name: str, size: tuple[int, int] = (80, 24)) -> str:
    """The note with this label, from the consensus view. The shown view stays the same."""
    before = app.tab
    text = screen(in_view(app, "consensus"), *size)
    in_view(app, before)
    return label(text, name)


def tile(text: str, title: str) -> str:
    """A tile's lines, such as ``NO SPARE; 3 vote, need 3``. Its row of dots is left out."""
    top, *lines = text.splitlines()[1:]
    if not top.startswith("╭"):  # on a narrow screen, a tile is one line
        line = next(line for line in (top, *lines) if line.startswith(f"  {title} "))
        return "; ".join(re.split("  +", line[10:].strip()))
    start = top.index(f"╭ {title} ")
    end = top.index("╮", start)
    inside = takewhile(lambda line: line[start] == line[end] == "│", lines)
    return "; ".join(line[start + 1 : end].strip().partition("  ")[0] for line in inside)


def cause(text: str) -> str:
    """The sentence below the tiles."""
    lines = text.splitlines()
    return lines[6 if lines[5].startswith("╰") else 5].strip()


def first_line(text: str) -> str:
    """The network's health with its cause, such as ``DEGRADED since 1 s: v0 is down.``"""
    word, figure, *_ = tile(text, "network").split("; ")
    since = re.sub("^cause( since| at)?", "since", figure)  # its wording depends on the width
    return f"{word} {since}: {cause(text)}"


def validator_rows(text: str) -> dict[str, tuple[str, str]]:
    """The present state and the lane of each row of the opening view, by the shown name."""
    lines = text.splitlines()
    first = next(place for place, line in enumerate(lines) if re.match(r"╭ \d+ valid", line))
    width = len(lines[first])
    columns = grid_of(width, len(lines), 1).columns
    rows = {}
    for line in takewhile(lambda line: line.startswith("│"), lines[first + 1 :]):
        if name := line[4 : 1 + columns.name].strip():
            state = line[1 + columns.name :][: columns.state].strip()
            rows[name] = state, line[1 + columns.labels : -2].lstrip()
    return rows


def box(text: str, title: str) -> list[str]:
    """The lines of a box of the opening or market view, with single spaces."""
    lines = text.splitlines()
    first, found = next(
        (place, found)
        for place, line in enumerate(lines)
        if (found := re.search(f"[╭├┬] {title} [^┬┤╮]*", line))
    )
    inside = takewhile(lambda line: line.startswith("│"), lines[first + 1 :])
    cut = (" ".join(line[found.start() + 1 : found.end()].split()) for line in inside)
    return [line for line in cut if line]


def market_text(app: App, size: tuple[int, int] = (80, 24)) -> str:
    """The market view as one line, with single spaces. The shown view stays the same."""
    before = app.tab
    text = screen(in_view(app, "market"), *size)
    in_view(app, before)
    return " ".join(text.split())


def table_row(text: str, name: str) -> list[str]:
    """The cells that follow a validator's name or a total's label in the table of votes."""
    table = re.split("─ (?:Block |Validators)", text, maxsplit=1)[-1]
    found = re.search(rf"^[ ▸][ ★] +{name}  +(.*)$", table, re.MULTILINE)
    return re.split("  +", found[1]) if found else []


def screen(app: App, width: int, height: int) -> str:
    """Renders a frame as plain text, asserting that no rows overlap and that all styles exist."""
    rows = [[" "] * width for _ in range(height)]
    taken = [bytearray(width) for _ in range(height)]
    for x, y, wide, one in app.frame(width, height):
        assert taken[y][x : x + wide] == bytes(wide)
        assert STYLES.issuperset(style for _, style in one), one
        taken[y][x : x + wide] = b"x" * wide
        rows[y][x : x + wide] = cells("".join(words for words, _ in one), wide)
    return "".join("".join(row).rstrip() + "\n" for row in rows)


FAST = ("consensus.signatures=fast",)


def paused(scenario: Scenario, at_us: int) -> App:
    app = App(live(scenario), 1_000)
    app.player.playing = False
    until(app.run, at_us)
    return app


def ended(scenario: Scenario) -> App:
    app = App(live(scenario), 1_000)
    finish(app.run)
    return app

"""The dashboard's footer, and the pages of help and of the fault menu.

The footer has the results of the commands that the user typed, a message or the prompt, and a row
of *hints*: keys with what they do. The ``Scene`` is the state that is drawn. A ``Row`` is one line
of the terminal, made of spans of text that each have a style name, such as "dim".
"""

from collections.abc import Iterator

from rich.cells import cell_len

from chainsim.dashboard.actions.command_syntax import COMMAND_LIST
from chainsim.dashboard.actions.live_faults import LiveFault
from chainsim.dashboard.model.prompt import Prompt
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels import waterfall
from chainsim.dashboard.panels.headline import TONES
from chainsim.dashboard.panels.lanes import LEGEND as LANE_LEGEND
from chainsim.dashboard.panels.rows import (
    Row,
    fitting,
    heading,
    length_of,
    row,
    span,
    spread,
    wrap_lines,
)
from consensus.declaration import Declaration
from scenarios.errors import escape_unprintable

HINTS = (
    ("?", "help"),
    (":", "command"),
    ("space", "pause"),
    ("↑↓", "select"),
    ("[]", "blocks"),
    ("z/x", "zoom"),
    ("c", "crash"),
    ("i", "isolate"),
    ("b", "Byzantine"),
    ("w", "save"),
    ("enter", "detail"),
    ("o", "open block"),
    ("+-", "speed"),
    (".", "step"),
    (">", "next block"),
    ("f", "faults"),
    ("g", "go to"),
    ("n/p", "next/prev. event"),
    ("k", "breakpoint"),
    ("u", "undo"),
    ("/", "filter"),
)
"""(key, what it does), the most useful first. A narrow footer drops hints from the end."""
MARKET_LACKS = ("b", "enter", "z/x", "[]", "[", "]", "v")
"""The keys and hints that the market view doesn't have."""
CONTRACTS_LACK = (*MARKET_LACKS, "c", "i", "↑↓", "up", "down", "left", "right")
"""Likewise for the contracts view, which shows no selected party."""
VIEW_LACKS = {"market": MARKET_LACKS, "contracts": CONTRACTS_LACK}
REPLAY_LACKS = (":", "c", "i", "b", "f", "u")
"""The keys that a replay doesn't have, because they would change the run."""
REAL_LACKS = ("space", "+-", "n/p", *".,>+-gnpkubr")
"""Keys and hints unavailable with real processes, because they pause or rewind the run."""


def _is_key_usable(key: str, protocol: Declaration) -> bool:
    """Whether a key is usable. "b" makes a node Byzantine, which crash-only protocols rule out."""
    return key != "b" or protocol.fault_model != "crash"


def _hints(scene: Scene) -> list[tuple[str, str]]:
    """The hints of the current view, the most useful first."""
    next_tab = scene.info.tab_after(scene.tab)
    first = {"?": "help", "tab": next_tab, ":": "command", "space": "pause", "f": "faults"}
    hints = ({"?": "help", "tab": next_tab} if scene.tab == "consensus" else first) | dict(HINTS)
    if scene.mode == "PAUSED":
        hints["space"] = "play"
    if lacking := VIEW_LACKS.get(scene.tab):
        return [hint for hint in hints.items() if hint[0] not in lacking]
    return list(hints.items())


def _usable_hints(scene: Scene) -> Iterator[tuple[str, str]]:
    for key, what in _hints(scene):
        is_lacking = (scene.recorded and key in REPLAY_LACKS) or (scene.real and key in REAL_LACKS)
        if not is_lacking and _is_key_usable(key, scene.info.protocol):
            yield key, what


def footer(scene: Scene, width: int, *, closes_frame: bool = False) -> list[Row]:
    """Draws the results of typed commands, and then the prompt, or else any message and the keys.

    With ``closes_frame``, the row of keys is also the lower border of the panels above.
    """
    rows = []
    for text, style in scene.receipts:
        rows += _note_rows(text, style, width)
    if scene.prompt is not None:
        return rows + _prompt_rows(scene.prompt, width)
    keys = _key_row(scene, width, " ")
    if closes_frame:
        keys = row(span("╰", "rule"), *_key_row(scene, width - 2, "─"), span("╯", "rule"))
    return [*rows, *_note_rows(scene.footer, "warn", width), keys]


def _note_rows(text: str, style: str, width: int) -> list[Row]:
    return [
        row(span(f" {line}", style)) for line in wrap_lines(escape_unprintable(text), width - 1, 5)
    ]


def _prompt_rows(prompt: Prompt, width: int) -> list[Row]:
    rows = [row(span(f"   {line}", "dim")) for line in prompt.examples(prompt.before)]
    if rows:
        rows.insert(0, heading("Examples (Tab completes, ↑ repeats, Escape goes back)", width))
    before, after = f"{prompt.label}: {prompt.before}"[-width:], prompt.after or " "
    while cell_len(before) > width - 2:  # keep the cursor visible
        before = before[1:]
    line = row(span(f" {before}", "strong"), span(after[0], "lead.pill"), span(after[1:], "strong"))
    return [*rows, *_note_rows(prompt.note, "warn", width), line]


def _key_row(scene: Scene, width: int, filler: str) -> Row:
    """Draws as many key hints as fit on the left, and the run's result, if any, on the right."""
    result = _result_row(scene, width - len(" q quit  ? help "))
    keys = row(span(" q", "key"), span(" quit ", "dim"))
    space = width - length_of(keys) - length_of(result)
    for key, what in _usable_hints(scene):
        space -= len(key) + len(what) + 3
        if space < 0:
            break
        keys += row(span(f" {key}", "key"), span(f" {what} ", "dim"))
    return spread(keys, result, width, (filler, "rule"))


def _result_row(scene: Scene, width: int) -> Row:
    """The run's result or, for a replay, whether it matches the recording."""
    for label, tone, text, briefs, _ in reversed(scene.verdict):
        if label:
            _, style = TONES[tone]
            # If the full text would take over half of the room, use one of its shorter wordings.
            is_brief = briefs and len(text) > width // 2
            words = fitting(briefs if is_brief else [text], width - len(label) - 4)
            return row(span(f" {label.lower()}: ", "dim"), span(f"{words} ", style))
    return ()


def help_rows(
    scene: Scene, keys: list[tuple[str, str]], width: int, height: int, page: int
) -> list[Row]:
    """Draws a page of the help: the main keys and the legend, and then each key and command."""
    protocol = scene.info.protocol
    hints = [(key, "key", what) for key, what in _usable_hints(scene)]
    parts = [_flowed(hints, width), [heading("Legend", width), *_flowed(list(LANE_LEGEND), width)]]
    waits = [
        (glyph, style, f"wait for {what}") for glyph, style, what in waterfall.legend(scene, None)
    ]
    marks = [("★", "primary", protocol.say("primary")), ("▸", "strong", "selected")]
    parts.append(_flowed([*waits, *marks, ("A B", "", "versions of a block")], width))
    parts += [item_rows(" ", protocol.say(text), width) for text in (_votes(protocol), *LEGEND)]
    named: dict[str, list[str]] = {}
    for key, what in keys:
        if _is_key_usable(key, protocol):
            named.setdefault(what, []).append(key)
    first, *rest = (
        item_rows(f"{' '.join(same_keys):>11} ", what, width) for what, same_keys in named.items()
    )
    parts += [[heading("All keys", width), *first], *rest]
    # The commands stay together on the last page, which the command `help` opens.
    commands = [help_row for line in COMMAND_LIST for help_row in item_rows("  : ", line, width)]
    parts.append([heading("Commands", width), *commands])
    return paged("Keys (? or Escape goes back)", parts, width, height, page)


def _flowed(entries: list[tuple[str, str, str]], width: int) -> list[Row]:
    """Fills rows with entries of a symbol, its style and its meaning."""
    rows: list[Row] = []
    used = width
    for symbol, style, meaning in entries:
        length = len(symbol) + len(meaning) + 3
        if used + length > width:
            rows.append(())
            used = 0
        rows[-1] += row(span(f" {symbol}", style), f" {meaning} ")
        used += length
    return rows


def _votes(protocol: Declaration) -> str:
    """A help sentence naming the vote quorums that the protocol needs for a block."""
    if protocol.opaque:
        return "The protocol reports its decisions, and shows no votes."
    *first, last = (f"{vote.TYPE.upper()}s" for vote in protocol.votes)
    counts = " (one less, the proposal counts)" if protocol.proposal_votes else ""
    return (
        f"A block needs a quorum of {''.join(f'{name}{counts} and of ' for name in first)}{last}."
    )


LEGEND = (
    "SPARE counts the validators that may still fail.",
    "STALLED means that a request waits, and no block comes.",
    "Injected faults start at once. w saves a scenario that reproduces the run.",
)


def menu_rows(
    live_faults: tuple[LiveFault, ...], node: str, width: int, height: int, page: int
) -> list[Row]:
    """Draws a page of the fault menu for ``node``."""
    parts = [item_rows(f"  {choice.key}  ", choice.label, width) for choice in live_faults]
    title = f"Fault for {node} (press again to end it; any other key goes back)"
    return paged(title, parts, width, height, page)


def item_rows(key: str, text: str, width: int) -> list[Row]:
    """A key and its description, wrapped to ``width``."""
    first, *more = wrap_lines(text, width - len(key) - 1, len(text))
    return [row(span(key, "key"), first), *(row(" " * len(key), line) for line in more)]


def paged(title: str, parts: list[list[Row]], width: int, height: int, page: int) -> list[Row]:
    """Paginates ``parts`` under a title and returns page ``page``, modulo the page count.

    A part is split only if it is longer than a page.
    """
    head = heading(title, width)
    if 1 + sum(map(len, parts)) <= height:
        return [head, *(line for part in parts for line in part)]
    # Each page has the title above it, and its number below.
    space = max(1, height - 2)
    pages: list[list[Row]] = [[]]
    for part in parts:
        if len(pages[-1]) + len(part) > space and pages[-1]:
            pages.append([])
        for line in part:
            if len(pages[-1]) == space:
                pages.append([])
            pages[-1].append(line)
    page %= len(pages)
    rows = [head, *pages[page]]
    rows += [()] * (height - 1 - len(rows))
    return [*rows, row(span(f"  page {page + 1} of {len(pages)}: ↑↓ for more", "strong"))]

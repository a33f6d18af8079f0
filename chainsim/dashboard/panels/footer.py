"""The footer row, and the help and menu overlays."""

from __future__ import annotations

from chainsim.dashboard.live_faults import LiveFault
from chainsim.dashboard.rows import Row, heading, row, span, wrapped
from chainsim.dashboard.scene import Scene
from consensus.declaration import Declaration

HINTS = (
    ("?", "help"),
    ("space", "pause"),
    ("↑↓", "select"),
    ("[]", "blocks"),
    ("c", "crash"),
    ("i", "isolate"),
    ("b", "Byzantine"),
    ("w", "save"),
    ("enter", "detail"),
    ("o", "open block"),
    ("+-", "speed"),
    (".", "event"),
    (">", "next block"),
    ("f", "faults"),
    ("g", "go to"),
    ("n/p", "next/prev. event"),
    ("k", "breakpoint"),
    ("u", "undo"),
    ("/", "filter"),
)
MARKET_LACKS = ("b", "enter", "/", "[]", "[", "]")
REPLAY_LACKS = ("c", "i", "b", "f", "u")
REAL_LACKS = ("space", "+-", "n/p", *".>+-gnpkub")
"""Keys and hints unavailable with real processes, because they pause or rewind the run."""


def _applies(key: str, protocol: Declaration) -> bool:
    """Whether a keyboard key is usable under the protocol's fault model."""
    return key != "b" or protocol.fault_model != "crash"


def _hints(scene: Scene) -> list[tuple[str, str]]:
    """The hints of the current view, the most useful first."""
    if scene.shows_market:
        first = {"?": "help", "tab": "consensus", "space": "pause", "f": "faults"}
        return [hint for hint in (first | dict(HINTS)).items() if hint[0] not in MARKET_LACKS]
    return [HINTS[0], ("tab", "market"), *HINTS[1:]] if scene.info.has_market else list(HINTS)


def footer(scene: Scene, width: int) -> list[Row]:
    """Draws the prompt, the current message, or as many key hints as fit."""
    if scene.typing:
        # Keep the end of the input visible at any width.
        return [row(span(f" {scene.footer[-(width - 2) :]}", "strong"), span(" ", "selected"))]
    if scene.footer:
        return [row(span(f" {line}", "warn")) for line in wrapped(scene.footer, width - 1, 2)]
    spans = [span(" q", "key"), span(" quit", "dim")]
    space = width - len(" q quit")
    for key, what in _hints(scene):
        if (scene.recorded and key in REPLAY_LACKS) or (scene.real and key in REAL_LACKS):
            continue
        if not _applies(key, scene.info.protocol):
            continue
        space -= len(key) + len(what) + 3
        if space < 0:
            break
        spans += [span(f"  {key}", "key"), span(f" {what}", "dim")]
    return [row(*spans)]


def help_rows(
    keys: list[tuple[str, str]], width: int, height: int, page: int, protocol: Declaration
) -> list[Row]:
    """Draws a page of the help: key bindings grouped by action, then the legend."""
    named: dict[str, list[str]] = {}
    for key, what in keys:
        if _applies(key, protocol):
            named.setdefault(what, []).append(key)
    say = protocol.say
    parts = [item_rows(f"{' '.join(same):>11} ", what, width) for what, same in named.items()]
    legend = [item_rows("  ", say(text), width) for text in (*MARKS, _votes(protocol), *LEGEND)]
    parts += [[heading("Legend", width), *legend[0]], *legend[1:]]
    return paged("Keys (? or Escape goes back)", parts, width, height, page)


def _votes(protocol: Declaration) -> str:
    """A help sentence naming the vote quorums that the protocol needs for a block."""
    if protocol.opaque:
        return "The protocol reports its decisions, and shows no votes."
    *first, last = (f"{vote.TYPE.upper()}s" for vote in protocol.votes)
    counts = " (one less, the proposal counts)" if protocol.proposal_votes else ""
    return (
        f"A block needs a quorum of {''.join(f'{name}{counts} and of ' for name in first)}{last}."
    )


MARKS = (
    "★ primary   ▸ selected   ✓ enough votes were signed   - nothing signed",
    "A, B: conflicting versions of one block",
    "SERVICE: ▁ serving  ░ saturated  ▒ stalled  ▓ changing leader  █ no quorum",
)
LEGEND = (
    "OUT lists faulty nodes, and ATTACK what Byzantine ones have done.",
    "QUORUM says how many more failures halt the network.",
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
    first, *more = wrapped(text, width - len(key) - 1, len(text))
    return [row(span(key, "key"), first), *(row(" " * len(key), line) for line in more)]


def paged(title: str, parts: list[list[Row]], width: int, height: int, page: int) -> list[Row]:
    """Paginates ``parts`` under a title and returns page ``page``, modulo the page count.

    A part is split only if it is longer than a page.
    """
    head = heading(title, width)
    if 1 + sum(map(len, parts)) <= height:
        return [head, *(one for part in parts for one in part)]
    space = max(1, height - 2)
    pages: list[list[Row]] = [[]]
    for part in parts:
        if len(pages[-1]) + len(part) > space and pages[-1]:
            pages.append([])
        for one in part:
            if len(pages[-1]) == space:
                pages.append([])
            pages[-1].append(one)
    page %= len(pages)
    rows = [head, *pages[page]]
    rows += [()] * (height - 1 - len(rows))
    return [*rows, row(span(f"  page {page + 1} of {len(pages)}: ↑↓ for more", "strong"))]

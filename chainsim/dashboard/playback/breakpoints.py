"""Parses the dashboard's breakpoints, such as ``prepared at v2``, ``height 40`` or ``view-change``.

A breakpoint becomes a ``Condition``: a test of each record in the run's trace, which pauses the run
when it is true.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from chainsim.dashboard.model.live_run import Condition
from chainsim.trace import records
from chainsim.trace.records import Accused, Executed, FaultChanged, NodeChanged, Reached, Record
from scenarios.errors import typo_hint

REACHED: Final = (
    "pre-prepare-accepted",
    "prepared",
    "committed",
    "checkpoint-stable",
    "view-change-started",
    "new-view-entered",
    "halted",
)
"""The states that a replica reports in a ``Reached`` record."""


def _event_condition(event: str) -> Condition:
    return lambda r: type(r) is Reached and r.event == event


EVENTS: Final[dict[str, Condition]] = {
    **{event: _event_condition(event) for event in REACHED},
    "executed": lambda r: type(r) is Executed and not r.replayed,
    "height": lambda r: type(r) is Executed and not r.replayed,
    "timer-fired": lambda r: type(r) is records.TimerExpired,
    "final": lambda r: type(r) is records.Final,
    "refused": lambda r: type(r) is records.Final and r.code != "OK",
    "fault": lambda r: type(r) is FaultChanged,
    "down": lambda r: type(r) is NodeChanged and r.state == "down",
    "up": lambda r: type(r) is NodeChanged and r.state == "up",
    "accused": lambda r: type(r) is Accused,
    "view-change": _event_condition("view-change-started"),
}


class BadBreakpoint(Exception):
    """A breakpoint can't be parsed; the message gives the expected form."""


def examples(nodes: Sequence[str]) -> str:
    """Breakpoints that are valid in a run of these nodes, under any protocol."""
    return f"committed at {nodes[0]}, height 40, refused"


def parse(text: str, nodes: Sequence[str], terms: Mapping[str, str] | None = None) -> Condition:
    """Parses ``EVENT [at NODE] [view N] [sequence N]``; ``height N`` matches N or higher.

    ``terms`` maps PBFT's terms to the protocol's own; both are accepted. Raises ``BadBreakpoint``.
    """
    pbft_terms = {
        term: word for word, term in (terms or {}).items() if term not in (*EVENTS, *nodes)
    }
    words = [pbft_terms.get(word, word) for word in text.split()]
    event, rest = (words[0], words[1:]) if words else ("", [])
    if event not in EVENTS:
        raise BadBreakpoint(_unknown_word_message("event", event, EVENTS))
    if event == "height" and len(rest) == 1:
        rest = ["sequence", *rest]
    example = f"{examples(nodes)}, new-view-entered view 2"
    if len(rest) % 2:
        raise BadBreakpoint(f"expected EVENT [at NODE] [view N] [sequence N], like: {example}")
    node = ""
    numbers: dict[str, int] = {}
    for key, value in zip(rest[::2], rest[1::2], strict=True):
        if key == "at":
            if value not in nodes:
                raise BadBreakpoint(_unknown_word_message("validator or client", value, nodes))
            node = value
        elif key in ("view", "sequence", "height") and value.isdecimal():
            numbers["view" if key == "view" else "sequence"] = int(value)
        else:
            raise BadBreakpoint(f'can\'t read "{key} {value}"; write a breakpoint like: {example}')
    return _condition(event, node, numbers)


def _condition(event: str, node: str, numbers: dict[str, int]) -> Condition:

    def holds(record: Record) -> bool:
        if not EVENTS[event](record) or (node and record.node != node):
            return False
        for field, number in numbers.items():
            value = getattr(record, field, None)
            if value != number and not (event == "height" and value is not None and value > number):
                return False
        return True

    return holds


def _unknown_word_message(what: str, word: str, known: Collection[str]) -> str:
    hint = typo_hint(word, known) or f"; one of {', '.join(known)}"
    return f'unknown {what} "{word}"{hint}'

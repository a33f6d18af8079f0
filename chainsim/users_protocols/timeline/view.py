"""Prints the *timeline* of a run as plain text, so that a user can debug their own protocol.

A *step* is one event at a node, such as a received message, with its *effects*: what the node sent,
wrote or decided in response. Each step is a paragraph, and each node has a column (*lane*) in the
margin. A *claim* is a statement that a node makes for the checks to verify. A *token* is a short
string that stands for a batch of requests.
"""

import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby
from typing import Final

from chainsim.results.values.summary import FirstViolation
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.quantities import seconds
from chainsim.users_protocols.timeline.steps import MAX_TEXT, UNSENT, Item, TimelineStep, shortened

BRIEF: Final = 110
FILTERED: Final = 400
COMPLETE: Final = 2 * MAX_TEXT
"""The three levels of detail, as the number of characters shown of a message or record: by default,
when the user filters the steps, and when the user asks for everything."""
DECISIVE: Final = 300
"""The characters of a violating event that are shown by default."""
MARGIN: Final = 12
"""The slack in cutting a text: it may be this much too long, and this much stays after a token."""
MAX_EFFECTS: Final = 4
"""The number of different effects of one step that are shown by default."""
MAX_LANES: Final = 10
"""The maximum number of lanes. With more nodes, the lanes are left out."""
OLD_US: Final = 50_000
"""A message that is older than this at its receipt is shown with the time of its sending."""

# For shortening texts: a quoted JSON key, a long hexadecimal hash, and a message's "kind" field.
_KEY: Final = re.compile(r'(?<=[{,]) ?"(\w+)": ?')
_HASH: Final = re.compile(r"(?<=['\"x])([0-9a-f]{8})[0-9a-f]{24,}\b")
_OWN_KIND: Final = re.compile(r'(?:kind|type):"([^"]*)", ')


class View:
    """Formats a timeline's steps, cutting each message or record to ``length`` characters.

    The ``marked`` steps are those that caused the ``violation``. The briefest form hides all claims
    but the disputed one, and never hides the disputed decision.
    The lines have these marks:

    - ``0.055067``: The virtual time in seconds, whatever the node's own clock shows.
    - ``⋮``: Events before this one are left out.
    - ``…``: Part of a long value is left out.
    - ``●···``: One column per validator, with ``●`` at the validator that acts. ``━━━━`` is a
      fault.
    - ``✗``: The violating event, and the earlier decision or claim that it contradicts. A check
      sees an event's responses only after its work and disk sync, so it may name a later time, and
      events that it sees at once are marked together. A failure that no event causes, such as a
      missed deadline, has a line of its own.
    - ``v1'``: The second copy of a Byzantine validator that runs twice (Twins).
    - ``→``: The validator's responses in the order in which it returned them, or its note or
      standard error. ``elected`` means that the node names itself leader.
    - ``→ at 0.06:``: A Python ``Node`` waited for its disk, so the responses from here on came at
      the time shown.
    - ``(copy to v2 lost: partition)``: The network dropped the message, for this reason.
    - ``(not sent)``: A crash or a Byzantine behaviour suppressed the message, or a twin isn't
      connected to this peer.
    - ``(altered)``: The attacker changed or added this message.
    - ``election (238 ms from 20.445998)``: A timer of 238 ms that was set at 20.445998 s.
    - ``(sent at …)``: The message was under way for more than 50 ms.
    - ``view``, ``sequence``: In the messages of built-in protocols, the term and the log index.
    """

    def __init__(
        self,
        steps: list[TimelineStep],
        marked: list[TimelineStep],
        width: int,
        length: int,
        violation: FirstViolation | None = None,
    ) -> None:
        key = violation.claims[0].key if violation and violation.claims else ""
        index = violation.height if violation else 0
        self._unmarked_violation = None if marked else violation
        self._lanes = sorted({step.lane for step in steps} - {""})
        self._times_us = {step.number: step.at_us for step in steps}
        self._time_width = len(_format_seconds(steps[-1].at_us))
        self._index = index
        decisions = [item for step in marked for item in step.effects if _decides(item, index)]
        self._tokens = {token for decision in decisions for token in decision.tokens}
        self._marked, self._key = marked, key
        self._width, self._length = width, length

    def lines(self, shown: list[TimelineStep]) -> Iterator[str]:
        name_width = max(map(len, self._lanes), default=0)
        indexes = {step.event.index for step in shown if step.lane}
        previous = 0
        violation = self._unmarked_violation
        for step in shown:
            if violation is not None and step.at_us > violation.at_us:
                yield from self._violation_lines(violation, previous)
                violation = None
            gap = "⋮" if step.number > previous + 1 else " "
            head = f"{_format_seconds(step.at_us):>{self._time_width}}{gap}{self._gutter(step)} "
            head += f"{step.lane:<{name_width}} "
            previous = step.number
            sent_us = step.event.synced_us or self._times_us.get(step.cause, step.at_us)
            length = max(self._length, DECISIVE) if step in self._marked else self._length
            event = _describe_item([step.event], length, self._tokens)
            if step.event.what == "receive" and step.at_us - sent_us > OLD_US:
                event += f" (sent at {_format_seconds(sent_us)})"
            yield from _wrap_lines(event, head, self._width)
            for words in self._describe_effects(step, indexes):
                yield from _wrap_lines(words, " " * len(head) + "→ ", self._width)
        if violation is not None:
            yield from self._violation_lines(violation, previous)

    def _violation_lines(self, violation: FirstViolation, previous: int) -> list[str]:
        """The line of a violation that no step caused; ``previous`` is the step printed last."""
        is_gap = self._times_us.get(previous + 1, violation.at_us) < violation.at_us
        at = _format_seconds(violation.at_us)
        marks = "✗" * (len(self._lanes) if len(self._lanes) <= MAX_LANES else 1)
        head = f"{at:>{self._time_width}}{'⋮' if is_gap else ' '}{marks} "
        place = f" at {violation.node}" if violation.node else ""
        return _wrap_lines(f"the check {violation.check} fails{place}", head, self._width)

    def _gutter(self, step: TimelineStep) -> str:
        """Draws a step's lanes: a mark in its node's column, or a bar across all for a fault."""
        mark = "✗" if step in self._marked else "●"
        if len(self._lanes) > MAX_LANES:
            return mark
        return "".join(
            mark if lane == step.lane else "·" if step.lane else "━" for lane in self._lanes
        )

    def _is_shown(self, effect: Item) -> bool:
        if effect.what == "claim":
            return self._length != BRIEF or effect.name == self._key
        return self._length == COMPLETE or effect.what not in ("timer", "cancel")

    def _describe_effects(self, step: TimelineStep, indexes: set[int]) -> list[str]:
        """Describes a step's effects, one per line. Effects that differ only in their peer are
        grouped, so that a broadcast takes one line."""
        effects = filter(self._is_shown, step.effects)
        groups = groupby(
            effects,
            lambda item: (
                item.what,
                item.kind,
                item.index,
                item.term,
                item.name,
                item.text,
                item.synced_us,
            ),
        )
        grouped = [[*group] for _, group in groups]
        kept = self._most_telling(grouped, indexes) if self._length == BRIEF else grouped
        words: list[str] = []
        synced_us = 0
        for group in kept:
            is_joined = self._length == BRIEF and group[0].what == "sync" and words
            start = f"{words.pop()}; " if is_joined else ""
            if group[0].synced_us > max(synced_us, step.at_us):
                synced_us = group[0].synced_us
                start = f"at {_format_seconds(synced_us)}: "
            words.append(start + _describe_item(group, self._length, self._tokens).rstrip())
        if kept is not grouped:
            words.append(f"and {len(grouped) - len(kept)} more effects")
        return words

    def _most_telling(self, grouped: list[list[Item]], indexes: set[int]) -> list[list[Item]]:
        """Keeps ``MAX_EFFECTS`` groups of effects. It prefers the step's last decision, and effects
        on the log positions in ``indexes``, which are those of the shown steps."""
        items = [group[0] for group in grouped]
        places = [place for place, item in enumerate(items) if item.what != "sync"]
        if len(places) <= MAX_EFFECTS + 1:
            return grouped
        last = max((item.index for item in items if item.what == "decide"), default=0)
        places.sort(key=lambda place: _effect_rank(items[place], self._index, {0, last, *indexes}))
        best = places[:MAX_EFFECTS]
        # A sync shares the line of the effect before it.
        best += [place for place in range(len(items)) if place - 1 in best and place not in places]
        return [grouped[place] for place in sorted(best)]


def _decides(item: Item, index: int) -> bool:
    return item.what == "decide" and item.index == index


def _effect_rank(item: Item, violated: int, indexes: set[int]) -> tuple[bool, ...]:
    """Sorts claims and the decision of the ``violated`` index first, then effects about
    ``indexes``; writes and unsent messages come late."""
    return (
        item.what != "claim" and not _decides(item, violated),
        item.index not in indexes,
        item.fate == UNSENT,
        item.what == "write",
    )


def waiting(steps: list[TimelineStep], width: int) -> Iterator[str]:
    """A paragraph for each node: its state, height and running timers after ``steps``."""
    yield f"The honest nodes and their timers at {_format_seconds(steps[-1].at_us)}:"
    lanes = defaultdict(list)
    for step in steps:
        lanes[step.lane].append(step)
    for lane, history in sorted(lanes.items())[:MAX_LANES]:
        state = history[-1].event.what if history[-1].has("down", "paused") else "up"
        timers = ", ".join(_describe_running_timers(history)) or "no timer"
        text = (
            f"is {state}, reached index {max(step.height for step in history)}, waits for {timers}"
        )
        yield from _wrap_lines(text, f"{lane} ", width)
    if len(lanes) > MAX_LANES:
        yield f"{len(lanes) - MAX_LANES} more nodes are left out."


def _describe_running_timers(steps: list[TimelineStep]) -> list[str]:
    """Describe the timers that are running after the steps of one node."""
    timers: dict[str, str] = {}
    for step in steps:
        if step.has("boot", "down"):
            timers.clear()
        timers.pop(step.event.name, None)
        for effect in step.effects:
            if effect.what == "timer":
                timers[effect.name] = (
                    f"{effect.name} ({seconds(effect.after_us)} from {_format_seconds(step.at_us)})"
                )
            elif effect.what == "cancel":
                timers.pop(effect.name, None)
    return [*timers.values()]


def _cut(text: str, length: int, tokens: set[str]) -> str:
    """Shorten a text by cutting its middle, or its end if that keeps one of ``tokens`` visible."""
    if len(text) <= length + MARGIN:
        return text
    end = max(
        (text.find(token) + len(token) + MARGIN for token in tokens if token in text), default=0
    )
    if not length // 2 < end < len(text):
        return shortened(text, length)
    return shortened(text[: max(end, length)], length) + "…"


def _describe_item(group: list[Item], length: int, tokens: set[str]) -> str:
    """Describe one event or effect. ``group`` has its copies, such as one for each receiver."""
    item = group[0]
    text = _KEY.sub(r" \1:", item.text).replace("{ ", "{")
    if item.kind and text.startswith(f"{item.kind}("):  # a Node's class needs naming only once
        text = text.removeprefix(f"{item.kind}(").removesuffix(")") or "()"
    if length < FILTERED:
        text = _HASH.sub(r"\1…", text)
        text = _OWN_KIND.sub(lambda match: "" if match[1] == item.kind else match[0], text)
    text = _cut(text, length // 2 if length == BRIEF and item.what == "write" else length, tokens)
    if item.what in ("send", "receive"):
        labels = {"term": item.term, "index": item.index or None}
        for name, value in labels.items():
            if value is not None and (length == COMPLETE or not re.search(rf"[:=]{value}\b", text)):
                text += f" {name}={value}"
        direction = "to" if item.what == "send" else "from"
        return f"{item.what} {item.kind} {direction} {_describe_peers(group)}: {text}"
    times = f" ({len(group)} times)" if len(group) > 1 else ""
    if item.what in ("stderr", "note", "panic"):
        return f"{item.what}: {text if length == BRIEF else item.text}{times}"
    if item.what == "claim":
        signers = f", signers {', '.join(item.by)}" if item.by else ""
        return f"claim {item.name} = {text} ({item.kind}{signers})"
    if item.what in ("begins", "ends"):
        return f"fault {item.what}: {text}"
    index = f"index={item.index}" if item.index else ""
    return f"{item.what} {item.kind} {index} {text}{times}"


def _describe_peers(copies: list[Item]) -> str:
    """List the peers of a message, and then those of its copies that didn't arrive as sent."""
    peers_by_fate = defaultdict(list)
    for copy in copies:
        if copy.fate:
            peers_by_fate[copy.fate].append(copy.peer)
    notes = []
    for fate, peers in peers_by_fate.items():
        if len(peers) == len(copies):
            notes.append(f"all {fate}" if len(peers) > 1 else fate)
        else:
            notes.append(f"{'copies' if len(peers) > 1 else 'copy'} to {', '.join(peers)} {fate}")
    names = ", ".join(copy.peer for copy in copies)
    return f"{names} ({'; '.join(notes)})" if notes else names


def _wrap_lines(text: str, head: str, width: int) -> list[str]:
    return textwrap.wrap(
        " ".join(sanitise_text(text).split()),
        max(width, len(head) + 24),
        initial_indent=sanitise_text(head),
        subsequent_indent=" " * (len(head) + 2),
        break_on_hyphens=False,
    )


def _format_seconds(at_us: int) -> str:
    return f"{at_us / 1e6:.6f}"

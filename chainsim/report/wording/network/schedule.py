"""Puts the account of a run of the protocol alone into sentences, for terminal and report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.values.schedule import (
    FalseField,
    Line,
    ScheduleRun,
)
from chainsim.results.wording.schedule_notes import with_blocks
from chainsim.support.text.quantities import plural
from scenarios.tables.schedule_spec import TWIN

MAX_TRUNK: Final = 3
"""The number of common blocks that are drawn before two chains part."""
OPERATIONS: Final = {
    "new-token": "the liar's own token",
    "next": "one higher",
    "previous": "one lower",
    "far": "far higher",
    "min": "the minimum",
    "max": "the maximum",
    "shorter": "without its last item",
    "repeated": "its first item repeated",
    "empty": "emptied",
    "own-repeated": "the liar's own vote repeated",
    "own-alone": "only the liar's own vote",
    "own-added": "with the liar's own vote",
    "own-first": "with the liar's own vote first",
    "below-quorum": "one vote short of a quorum",
    "reversed": "reversed",
}
"""Describes the value that each operation of a lie makes."""


def participants(run: ScheduleRun) -> str:
    """Says who is Byzantine, and explains the names of twins."""
    own = "An honest node always hears itself."
    if not run.byzantine:
        return f"No validator is Byzantine. {own}"
    sentence = f"{_listed(run.byzantine)} {_verb(run.byzantine, 'is', 'are')} Byzantine."
    twins = sorted({node for line in run.account for node in line.nodes if node.endswith(TWIN)})
    for twin in twins:
        sentence += f" {twin} is a second copy of {twin.removesuffix(TWIN)}, with its own state."
    return f"{sentence} {own}"


def ending(run: ScheduleRun) -> str:
    """Says what became of a run that violated nothing."""
    skipped = f"It took all {plural(run.steps, 'step')}."
    if run.skipped:
        skipped = (
            f"It skipped {run.skipped:,} of {plural(run.steps, 'step')} as impossible, beginning "
            f"with step {run.first_skipped}."
        )
    if run.has_decided:
        return f"{skipped} Then the network was healthy, and all honest validators decided."
    return f"{skipped} Then the network was healthy, but not all honest validators decided."


def rows(account: Sequence[Line]) -> Iterator[tuple[str, Line, str]]:
    """Yield each line with its sentence, and with its round where that changes."""
    has_indexes = any(line.index > 1 for line in account if line.round is not None)
    shown, index = None, 0
    for line in account:
        label = ""
        if line.round is not None and line.action != "late":
            if has_indexes and line.index:
                index = line.index
            if (index, line.round) != shown:
                label = f"index {index}, round {line.round}" if index else f"round {line.round}"
            shown = index, line.round
        yield label, line, sentence(line)


def chains(account: Sequence[Line]) -> list[str]:
    """Draw the last decision's chain below the first one that conflicts with it; empty unless the
    protocol names the parents of its blocks."""
    decisions = [line for line in account if line.chain]
    for first in decisions:
        last = decisions[-1]
        pairs = zip(first.chain, last.chain, strict=False)
        shared = next((place for place, (one, other) in enumerate(pairs) if one != other), 0)
        if shared:
            trunk = " ── ".join(first.chain[:shared][-MAX_TRUNK:])
            upper, lower = (" ── ".join(it.chain[shared:]) for it in (first, last))
            return [
                f"{trunk} ─┬─ {upper}, decided by {_listed(first.nodes)}",
                f"{' ' * len(trunk)}  └─ {lower}, decided by {_listed(last.nodes)}",
            ]
    return []


def sentence(line: Line) -> str:
    """One line of the account."""
    return with_blocks(_event(line), line.blocks)


def _event(line: Line) -> str:
    nodes, subject = line.nodes, line.subject
    who = _listed(nodes)
    match line.action:
        case "token":
            return _tokens(line)
        case "timer":
            return f'The timer "{subject}" expires at {who}.'
        case "send":
            cause = f'On the timer "{line.timer}", ' if line.timer else ""
            return f"{cause}{who} {_verb(nodes, 'sends', 'send')} {subject}{_arrivals(line)}."
        case "late":
            heard = (
                f"{it.node} from {_listed([*dict.fromkeys(it.senders)])}" for it in line.arrivals
            )
            of_round = "" if line.round is None else f" of round {line.round}"
            blocks = f" ({_listed(line.carried)})" if line.carried else ""
            return f"The {subject}{of_round}{blocks} now reaches {'; '.join(heard)}."
        case "lie":
            text = f"{who} lies, and sends {subject}{_arrivals(line)}."
            if line.model:
                text += f" It is modelled on {line.model}."
            if line.fields:
                text += f" In it, {'; '.join(map(_change, line.fields))}."
            return text
        case "crash":
            return f"{who} {_verb(nodes, 'crashes', 'crash')} before the next action."
        case "restart":
            lost = (
                f", and {_verb(nodes, 'loses', 'lose')} {'; '.join(line.lost)}" if line.lost else ""
            )
            return f"{who} {_verb(nodes, 'restarts', 'restart')}{lost}."
        case "reset":
            return f"The link between {who} and {subject} is reset, and loses its messages."
        case "decide":
            return f"{who} {_verb(nodes, 'decides', 'decide')} {subject} at index {line.index}."
        case "note":
            return f"{who} {_verb(nodes, 'notes', 'note')}: {subject}"


def _tokens(line: Line) -> str:
    """Says which node gets which token."""
    who = _listed(line.nodes)
    if len(set(line.tokens)) > 1:
        pairs = zip(line.nodes, line.tokens, strict=True)
        return "; ".join(f"{node} gets {token}" for node, token in pairs) + "."
    if line.tokens:
        return f"{who} {_verb(line.nodes, 'gets', 'get')} token {line.tokens[0]}."
    # Release 0.9.0 recorded only the subject.
    return f"{who} {_verb(line.nodes, 'gets token', 'get one token each:')} {line.subject}."


def _arrivals(line: Line) -> str:
    """The end of a send's sentence: who received the message, and who missed it."""
    complete, clauses = [], []
    for arrival in line.arrivals:
        others = sorted({sender for sender in arrival.senders if sender != arrival.node})
        if {*arrival.senders, arrival.node} >= {*line.nodes}:
            complete.append(arrival.node)
        elif others:
            clauses.append(f"{arrival.node} hears only {_listed(others)}")
    if receivers := [node for node in line.missed if node not in line.nodes]:
        clauses.append(f"{_listed(receivers)} {_verb(receivers, 'misses', 'miss')} it")
    if senders := [node for node in line.missed if node in line.nodes]:
        clauses.append(f"{_listed(senders)} {_verb(senders, 'hears', 'hear')} no other sender")
    if complete:
        return "; ".join([f" to {_listed(complete)}", *clauses])
    return f", but {'; '.join(clauses)}" if clauses else ""


def _change(field: FalseField) -> str:
    if field.source:
        return f"{field.name} was {field.true}, and now comes from {field.source}"
    return (
        f"{field.name} was {field.true}, and is now {OPERATIONS.get(field.operation, field.false)}"
    )


def _listed(names: Sequence[str]) -> str:
    return ", ".join(names)


def _verb(subjects: Sequence[str], singular: str, plural_form: str) -> str:
    return singular if len(subjects) == 1 else plural_form

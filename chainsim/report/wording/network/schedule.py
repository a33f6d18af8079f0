"""Narrates a scripted run of a consensus protocol, step by step, for the terminal and the report.

Such a run has no ledger or clients. It follows a *schedule*, a list of deliveries, time-outs and
restarts, which is usually a counterexample that a search has saved. The run records its actions in
``run.account``, one ``Line`` for each. This module turns a ``Line`` into a sentence such as "v1
crashes before the next action."

A *token* is a short string that stands for a batch of requests. A *lie* is a message that a
Byzantine node has forged. A *twin* is a second copy of a Byzantine node.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.values.schedule import (
    FalseField,
    Line,
    ScheduleRun,
)
from chainsim.results.wording.schedule_notes import with_blocks
from chainsim.support.text.quantities import plural
from consensus.types import TWIN

MAX_TRUNK: Final = 3
"""The number of shared blocks that the drawing of a fork shows before the branches."""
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
"""The phrase for each operation with which a Byzantine node can falsify a field of a message."""


def describe_participants(run: ScheduleRun) -> str:
    """Says who is Byzantine, and explains the names of twins."""
    note = "An honest node always hears itself."
    if not run.byzantine:
        return f"No validator is Byzantine. {note}"
    sentence = f"{_join_names(run.byzantine)} {_verb(run.byzantine, 'is', 'are')} Byzantine."
    twins = sorted({node for line in run.account for node in line.nodes if node.endswith(TWIN)})
    for twin in twins:
        sentence += f" {twin} is a second copy of {twin.removesuffix(TWIN)}, with its own state."
    return f"{sentence} {note}"


def describe_ending(run: ScheduleRun) -> str:
    """Says how a run without a violation ended, and how many of its steps were skipped."""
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
    """Yields ``(label, line, sentence)`` for each line. The label, such as "round 2", is set only
    where a new round begins. If the run reaches a second log index, it is "index 2, round 1"."""
    has_indexes = any(line.index > 1 for line in account if line.round is not None)
    shown, index = None, 0
    for line in account:
        label = ""
        if line.round is not None and line.action != "late":  # a late message has an old round
            if has_indexes and line.index:
                index = line.index
            if (index, line.round) != shown:
                label = f"index {index}, round {line.round}" if index else f"round {line.round}"
            shown = index, line.round
        yield label, line, narrate_line(line)


def draw_forked_chains(account: Sequence[Line]) -> list[str]:
    """Draws a fork as two lines of text. The lower one is the chain that was decided last, and the
    upper one is the earliest decided chain that conflicts with it. Returns [] if there is no fork,
    or if the protocol's blocks don't name their parents."""
    decisions = [line for line in account if line.chain]
    for first in decisions:
        last = decisions[-1]
        pairs = zip(first.chain, last.chain, strict=False)
        shared = next((place for place, (left, right) in enumerate(pairs) if left != right), 0)
        if shared:
            trunk = " ── ".join(first.chain[:shared][-MAX_TRUNK:])
            upper, lower = (" ── ".join(line.chain[shared:]) for line in (first, last))
            return [
                f"{trunk} ─┬─ {upper}, decided by {_join_names(first.nodes)}",
                f"{' ' * len(trunk)}  └─ {lower}, decided by {_join_names(last.nodes)}",
            ]
    return []


def narrate_line(line: Line) -> str:
    """Describes a line's action. Blocks that appear for the first time get their content added."""
    return with_blocks(_describe_action(line), line.blocks)


def _describe_action(line: Line) -> str:
    nodes, subject = line.nodes, line.subject
    who = _join_names(nodes)
    match line.action:
        case "token":
            return _describe_tokens(line)
        case "timer":
            return f'The timer "{subject}" expires at {who}.'
        case "send":
            cause = f'On the timer "{line.timer}", ' if line.timer else ""
            return f"{cause}{who} {_verb(nodes, 'sends', 'send')} {subject}{_arrivals(line)}."
        case "late":
            heard = (
                f"{arrival.node} from {_join_names([*dict.fromkeys(arrival.senders)])}"
                for arrival in line.arrivals
            )
            of_round = "" if line.round is None else f" of round {line.round}"
            blocks = f" ({_join_names(line.carried)})" if line.carried else ""
            return f"The {subject}{of_round}{blocks} now reaches {'; '.join(heard)}."
        case "lie":
            text = f"{who} lies, and sends {subject}{_arrivals(line)}."
            if line.model:
                text += f" It is modelled on {line.model}."
            if line.fields:
                text += f" In it, {'; '.join(map(_describe_falsified_field, line.fields))}."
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


def _describe_tokens(line: Line) -> str:
    """Says which node gets which token."""
    who = _join_names(line.nodes)
    if len(set(line.tokens)) > 1:
        pairs = zip(line.nodes, line.tokens, strict=True)
        return "; ".join(f"{node} gets {token}" for node, token in pairs) + "."
    if line.tokens:
        return f"{who} {_verb(line.nodes, 'gets', 'get')} token {line.tokens[0]}."
    # Release 0.9.0 recorded only the subject.
    return f"{who} {_verb(line.nodes, 'gets token', 'get one token each:')} {line.subject}."


def _arrivals(line: Line) -> str:
    """Returns the end of the sentence on a send: who received the message, and who missed it."""
    # One line may stand for several nodes that send the same message. ``complete`` collects the
    # receivers that heard all of them.
    complete, clauses = [], []
    for arrival in line.arrivals:
        others = sorted({sender for sender in arrival.senders if sender != arrival.node})
        if {*arrival.senders, arrival.node} >= {*line.nodes}:
            complete.append(arrival.node)
        elif others:
            clauses.append(f"{arrival.node} hears only {_join_names(others)}")
    if receivers := [node for node in line.missed if node not in line.nodes]:
        clauses.append(f"{_join_names(receivers)} {_verb(receivers, 'misses', 'miss')} it")
    if senders := [node for node in line.missed if node in line.nodes]:
        clauses.append(f"{_join_names(senders)} {_verb(senders, 'hears', 'hear')} no other sender")
    if complete:
        return "; ".join([f" to {_join_names(complete)}", *clauses])
    return f", but {'; '.join(clauses)}" if clauses else ""


def _describe_falsified_field(field: FalseField) -> str:
    """Describes one falsified field of a message: its true value, and what replaced it."""
    if field.source:
        return f"{field.name} was {field.true}, and now comes from {field.source}"
    return (
        f"{field.name} was {field.true}, and is now {OPERATIONS.get(field.operation, field.false)}"
    )


def _join_names(names: Sequence[str]) -> str:
    return ", ".join(names)


def _verb(subjects: Sequence[str], singular: str, plural_form: str) -> str:
    return singular if len(subjects) == 1 else plural_form

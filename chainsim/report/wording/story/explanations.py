"""Explains failed and late settlements in the sentences of a run's short summary.

An example is "5.00 EUR failed to settle (2 transfers), because of the faults". The input is a
``Story``, which holds the facts of the run. ``setback_groups`` defines the terms.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from chainsim.report.wording.business import verb_noun
from chainsim.report.wording.outcome.concerns import Phrase
from chainsim.report.wording.settlements.grounds import TWO_SIDED, ledger_reason
from chainsim.report.wording.story.facts import Story
from chainsim.report.wording.story.setback_clauses import (
    because_clause,
    group_cause_clause,
    lateness,
    setback_clause,
)
from chainsim.report.wording.story.setback_groups import (
    MAX_SETBACKS,
    grouped,
    is_default,
    is_loss,
    of_origin,
    ranked_losses,
    setbacks_in_column,
)
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.money.totals import Breach
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import plural


class Explanation(NamedTuple):
    """The text on a group of setbacks with one cause."""

    text: str
    is_main: bool = False
    """Whether no other text explains this loss, so that even the short summary must show it."""


def setback_explanations(story: Story, opening: Sequence[Phrase]) -> Iterator[Explanation]:
    """Explains the losses, and then other setbacks, such as what an order blocked as intended. It
    leaves out what the summary's ``opening`` sentences have already said."""
    in_opening = [phrase.setbacks for phrase in opening]
    losses, unattributed = ranked_losses(story), of_origin(story.money, "anyway", "unknown")
    groups = losses + grouped(setback for setback in unattributed if not is_loss(story, setback))
    for group in groups[:MAX_SETBACKS]:
        if group in losses and is_default(group):  # The opening explains every default.
            continue
        clauses = list(filter(None, _clauses(story, group)))
        is_main = group in losses and not (story.is_in_doubt or group[0].is_rightly_blocked)
        if group in in_opening:  # The opening has the first clause.
            clauses, is_main = clauses[1:], False
        elif any(group[0] in setbacks for setbacks in in_opening):  # The opening gave its cause.
            is_main = False
        if clauses:
            yield Explanation("; ".join(clauses), is_main)
    rest = (setback for group in groups[MAX_SETBACKS:] for setback in group)
    if count := sum(setback.count for setback in rest if setback.result != "delayed"):
        yield Explanation(f"{plural(count, 'further settlement')} did not settle on time")


def comparison_hint(summary: RunSummary, story: Story) -> str:
    """Advises a comparison with a run without faults, if only that can show what they caused."""
    # A ground such as a lack of cash may itself be an effect of the faults. Only two grounds can't
    # be: the scenario planned no step for the payment, or planned it too late.
    grounds = {setback.ground for setback in of_origin(story.money, "anyway", "unknown")}
    may_be_caused = summary.effective_faults and grounds - {"no-step", "planned-late"}
    is_unreliable = story.fork or "safety" in story.outcome.violated
    if not may_be_caused or story.money.is_compared or summary.changes or is_unreliable:
        return ""
    return "a complete run with --set expect.beside=undisturbed shows what the faults added"


def explain_setbacks(story: Story, setbacks: Sequence[Setback]) -> str:
    """Returns a clause on some setbacks and their cause; empty if their causes differ."""
    if len(grouped(setbacks)) != 1 or len({setback.origin for setback in setbacks}) > 1:
        return ""
    if setbacks[0].origin == "faults":
        return f"{setback_clause(story, setbacks)}, {group_cause_clause(story, setbacks)}"
    return _unattributed_clause(story, setbacks, _sole_payer(setbacks))


def _sole_payer(setbacks: Sequence[Setback]) -> str:
    """The one payer of setbacks whose cause is unknown, so that the reader can relate them to a
    fault. It is empty for a trade, where it would blame the buyer for the seller's failure."""
    first = setbacks[0]
    kinds = {business.kind for setback in setbacks for business in setback.business}
    if first.origin != "unknown" or first.cause or first.lack or not kinds.isdisjoint(TWO_SIDED):
        return ""
    is_sole = first.payers.count == 1 and all(other.payers == first.payers for other in setbacks)
    return first.payers.largest[0] if is_sole else ""


def with_shared_cause(story: Story, column: Breach, total: Phrase) -> Phrase:
    """Adds a "because" clause to ``total``, the phrase on all failed or all late settlements, if
    they share a cause. If only those that the faults caused share one, it is added in brackets."""
    setbacks = setbacks_in_column(story, column)
    if because := _shared_cause(story, setbacks):
        return Phrase(total.topic, f"{total.text}, {because}", setbacks)
    caused = [setback for setback in setbacks if setback.origin == "faults"]
    if not story.money.has_offsets(column) and (because := _shared_cause(story, caused)):
        return Phrase(total.topic, f"{total.text} ({because})", caused)
    return total


def _shared_cause(story: Story, setbacks: Sequence[Setback]) -> str:
    """The clause on the known cause of all ``setbacks``; empty if they have none in common."""
    recorded = (setback.cause for setback in setbacks)
    causes = [cause for cause in recorded if cause and cause.kind != "unknown"]
    if not causes or len(causes) < len(setbacks):
        return ""
    # Absences can be merged ("because A and B were down"), but other causes must be identical.
    if len({cause.family if cause.kind == "absent" else cause.root for cause in causes}) == 1:
        return group_cause_clause(story, setbacks)
    if all(cause.kind == "outage" or (cause.outage and cause.kind != "absent") for cause in causes):
        return because_clause(Cause("outage"))
    return ""


def defaults(story: Story) -> Iterator[str]:
    """Yield the clauses on every default of an issuer."""
    for group in filter(is_default, ranked_losses(story)):
        yield from _clauses(story, group)


def _clauses(story: Story, group: Sequence[Setback]) -> Iterator[str]:
    """Yields a clause on what happened to a group of setbacks and why, and then any details."""
    first = group[0]
    if first.origin != "faults":
        yield _unattributed_clause(story, group)
        return
    yield f"{setback_clause(story, group)}, {group_cause_clause(story, group)}"
    is_refused = len(group) == 1 and first.result == "failed" and first.code.startswith("E_")
    if first.order or is_refused:
        yield ledger_reason(story.money, first)
    if first.result == "later":
        baseline = lateness(story.money, max(setback.baseline_us for setback in group), group)
        yield f"without the faults, it settles {baseline}"


def _unattributed_clause(story: Story, group: Sequence[Setback], payer: str = "") -> str:
    """Describes setbacks whose origin is ``anyway`` or ``unknown``, with the best known reason."""
    words = setback_clause(story, group, payer)
    # ``is_offset``: the faults hit these settlements, but others made up for the value.
    # ``is_extra``: they are late, but without the faults they would not settle at all.
    if group[0].is_offset:
        return f"{words}, {group_cause_clause(story, group)}, but that is no net loss"
    if group[0].is_extra:
        words += ", and does not settle at all without the faults"
    elif group[0].origin == "anyway" and not group[0].order:
        words = f"with or without the faults, {words}"
    if "safety" in story.outcome.violated:  # the recorded reason can't be relied on
        return words
    if group[0].cause:
        words += f", {group_cause_clause(story, group)}"
    elif story.cause_of_steps and _waited_for_steps(story, group[0]):
        words += f", because {story.cause_of_steps}"
    elif reason := ledger_reason(story.money, *group):
        words += f": {reason}"
    return words


def _waited_for_steps(story: Story, setback: Setback) -> bool:
    """Whether a setback is due to scenario steps that were never sent, or still wait at the end."""
    if setback.ground == "not-received" and setback.result == "unpaid":
        verbs = story.verb_business
        return all(verb_noun(verbs, entry.kind, entry.series) for entry in setback.business)
    return setback.ground == "not-sent"

"""Chooses the sentences with which the short summary opens: the worst concern, and the service.

Violations and defaults keep their full text. Any other run gets at most two sentences, which name
no fault, because each fault has a lane in the timeline.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.judging.outcome import outcome_of
from chainsim.results.judging.verdict import Phrase, concerns, on_branch
from chainsim.results.money.summary import credit_wording, wording
from chainsim.results.story import cost
from chainsim.results.story.facts import Story
from chainsim.results.story.faults import moment
from chainsim.results.story.names import Names
from chainsim.results.story.recovery import interruptions
from chainsim.results.story.steps import step_clauses
from chainsim.results.summary import RunSummary
from chainsim.support.text.prose import first_few, listed, times
from chainsim.support.text.quantities import long_duration, plural

MAX_SENTENCES: Final = 2
_LEAD_INS: Final = {"diverged": "after a software bug, ", "unserved": "for a time, "}
"""These concerns begin with an id, which must not be capitalised."""


def opening(summary: RunSummary, story: Story, names: Names) -> list[Phrase]:
    """The opening's clauses. Their topics tell the rows below what they need not repeat."""
    full_text = [Phrase("default", clause) for clause in cost.defaults(story)]
    if story.fork or story.is_cut_short or story.outcome.violated or not story.outcome.judged:
        full_text[:0] = [Phrase("alarm", clause) for clause in (*story.alarms, story.holdings)]
    if story.fork or story.is_cut_short or "safety" in story.outcome.violated:
        return full_text  # every amount is in doubt
    story = replace(story, absences={})  # the lane has the times of an absence
    phrases = [*_losses(summary, story), *_other_concerns(summary, story, names)][:1]
    if story.faults or story.recovery.outages:
        # A party that had no service is a lesser concern than an outage of the whole network.
        is_worse = "outage" in story.outcome.concerns and phrases and phrases[0].topic == "unserved"
        phrases.insert(0 if is_worse else 1, _service(summary, story))
    phrases.append(_business(summary, story, is_calm=not (full_text or story.outcome.concerns)))
    return full_text + [phrase for phrase in phrases if phrase.text][:MAX_SENTENCES]


def _losses(summary: RunSummary, story: Story) -> list[Phrase]:
    """A phrase for each kind of loss, the worst first, but money before ounces and tonnes."""
    money = story.money
    losses: list[tuple[Phrase, list[str]]] = []
    if money.escapes:
        clause = wording.escaped(money) if money.escapes[1:] else next(cost.escapes(story))
        losses.append((Phrase("escaped", clause), [escape.asset for escape in money.escapes]))
    found = story.outcome.concerns
    is_told = wording.defaulted(money) and wording.is_only_default(money)
    if ("unpaid" in found or "failed" in found) and not is_told:
        failures = [it for it in cost.breaches(story, "failed") if not it.is_rightly_blocked]
        clause = cost.explained(story, failures) or wording.failed(summary.money)
        losses.append((Phrase("failed", clause), [it.asset for it in failures]))
    if "late" in found:
        late = cost.breaches(story, "late")
        clause = cost.explained(story, late) or wording.late(summary.money)
        losses.append((Phrase("late", clause), [it.asset for it in late]))
    losses.sort(key=lambda loss: all(wording.is_commodity(money, asset) for asset in loss[1]))
    return [phrase for phrase, _ in losses]


def _other_concerns(summary: RunSummary, story: Story, names: Names) -> Iterator[Phrase]:
    """Yield what leads if no settlement went wrong, the worst first."""
    if summary.money.blocked and not summary.ok:  # that explains the failed steps
        yield Phrase("blocked", wording.blocked(summary.money))
    if "open" in story.outcome.concerns:  # the steps that wait have no amount
        yield Phrase("open", wording.still_open(summary.money))
    for clause in step_clauses(summary, names):
        yield Phrase("unmet", clause)
    missed = [line for line in summary.expectations if not (line.is_met or line.clause)]
    if missed and not story.outcome.violated:
        titles = listed(first_few(line.title for line in missed))
        yield Phrase("unmet", f"the run misses {plural(len(missed), 'expectation')}: {titles}")
    for phrase in warnings(summary):
        if phrase.topic not in ("outage", "short-outages"):  # the sentence on the service has them
            yield phrase._replace(text=_LEAD_INS.get(phrase.topic, "") + phrase.text)
    if not story.outcome.concerns:
        yield from (Phrase("stranded", clause) for clause in story.stranded)


def warnings(summary: RunSummary) -> list[Phrase]:
    """A phrase for each concern that the rows of settlements don't show, the worst first."""
    money, found = summary.money, outcome_of(summary).concerns
    changed = wording.changed(summary.changes, with_party=False) if summary.changes else ""
    of_money = (
        Phrase("overnight", credit_wording.overnight_explained(money)),
        Phrase("changed", changed),
        Phrase("open", wording.still_open(money)),
        Phrase("missed-bids", wording.missed_bids(money)),
        Phrase("extended", wording.extension(money)),
    )
    phrases = [it._replace(text=on_branch(summary, it.text)) for it in of_money]
    phrases += concerns(summary)
    return sorted((it for it in phrases if it.topic in found), key=lambda it: found.index(it.topic))


def _service(summary: RunSummary, story: Story) -> Phrase:
    """One sentence on all outages."""
    recovery = story.recovery
    if not recovery.outages:
        if not recovery.is_observed:
            return Phrase("outage", "availability is unknown")
        if story.outcome.violated:
            return Phrase("outage", "")
        is_sure = not recovery.is_presumed
        return Phrase("outage", "the network kept serving" if is_sure else "no outage was seen")
    outages = interruptions(summary)
    length = long_duration(sum(outage.length_us for outage in outages))
    if recovery.is_presumed or not recovery.is_over:
        length = f"at least {length}"
    if recovery.outages > 1:
        words = f"service stopped {times(recovery.outages)}, for {length} in all"
    else:
        words = f"at {moment(summary, outages[0].from_us)}, service stopped for {length}"
    if not recovery.is_over:
        words += ", and had not resumed when the run ended"
    elif recovery.is_out_of_hours:
        words += ", while the market was closed"
    elif recovery.is_only_failover and recovery.outages == 1:
        words += ", until a new leader took over"
    return Phrase("outage", words)


def _business(summary: RunSummary, story: Story, *, is_calm: bool) -> Phrase:
    """Say that nothing went wrong with the money, if that is known."""
    money = summary.money
    is_complete = money.totals and money.count("on_time") == money.count("due")
    if is_complete and money.source == "plan" and not summary.transactions.open:
        return Phrase("money", "all settlements were on time")
    return Phrase("money", "no faults were injected" if is_calm and not summary.faults else "")

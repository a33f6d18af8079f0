"""Chooses the passages with which a story begins: its worst concern, the amount and the cause.

These passages move to the front, so the conclusion adds no sentence and can't contradict the rest.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.results.money.summary import wording
from chainsim.results.story import cost
from chainsim.results.story.facts import Story

Passage = Iterable[str]
"""Consecutive clauses of one paragraph. They move together, since they refer to each other."""

MAX_OPENING_FAULTS: Final = 2
"""With more faults than this, a story gives their effect first."""


def conclusion(story: Story, service: Passage) -> list[Passage]:
    """The opening passages: the worst concern, or else the faults and their effect, or else what
    settled. ``service`` tells the outages."""
    alarms = [*story.alarms, story.holdings]
    if story.fork or story.is_cut_short or "safety" in story.outcome.violated:
        return [alarms]  # every amount is in doubt
    worst = _worst_concern(story, service)
    # Stranded holdings are no concern of the verdict, but matter more than a calm outcome.
    worst.insert(len(worst) if story.outcome.concerns else 0, story.stranded)
    # As in the verdict, only harm to money goes before a missed expectation.
    if story.outcome.violated or not (story.money.escapes or cost.worst_setbacks(story)):
        return [alarms, *worst]
    return [*worst, alarms]


def _worst_concern(story: Story, service: Passage) -> list[Passage]:
    concern = next(iter(story.outcome.concerns), None)
    if story.money.escapes:
        return [cost.escapes(story), story.reversals, *cost.worst_setbacks(story)]
    if setbacks := cost.worst_setbacks(story):
        return [*setbacks, story.reversals, cost.held_back(story)]
    # Among several faults, the story doesn't know which one to blame.
    fault = story.faults if len(story.faults) == 1 else ()
    effect = [story.faults, service]
    if len(story.faults) > MAX_OPENING_FAULTS:
        effect.reverse()
    calm: list[Passage] = effect if story.faults else [story.business[:1]]
    if concern is None:
        return calm
    outage = [fault, service, cost.held_up(story)]
    passages: dict[str, list[Passage]] = {
        "overnight": [story.credit],
        "changed": [cost.balances(story)],
        "open": [[wording.still_open(story.money)], *outage],
        "missed-bids": [[wording.missed_bids(story.money)]],
        "extended": [[wording.extension(story.money)], *outage],
        "censored": [story.faults, story.defences],
        "diverged": [story.faults, service],
        "resisted": [story.faults, service],
        "untested-order": [cost.held_back(story)],
        "outage": outage,
        "short-outages": outage,
        "unserved": [fault, story.entry_failures, story.unserved, cost.held_up(story)],
    }
    return passages.get(concern, [story.caveats, *calm])


def moved_first(passages: Iterable[Passage], paragraphs: Sequence[Passage]) -> list[list[str]]:
    """The paragraphs without these passages, after a new first one that has them."""
    first: list[str] = []
    rest = [list(filter(None, paragraph)) for paragraph in paragraphs]
    for passage in passages:
        first += _take(list(filter(None, passage)), rest)
    return [first, *rest]


def _take(clauses: list[str], paragraphs: list[list[str]]) -> list[str]:
    """Remove and return a passage; nothing if the story doesn't tell it."""
    for paragraph in paragraphs:
        for start in range(len(paragraph)):
            if paragraph[start : start + len(clauses)] == clauses:
                del paragraph[start : start + len(clauses)]
                return clauses
    return []

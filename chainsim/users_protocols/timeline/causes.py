"""Ranks the steps that explain a violation, for the short timeline that is shown by default.

Both rankings yield groups of steps, the most telling first. A group is shown whole or not at all,
so that a reader who counts the votes of a quorum sees all of them.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import zip_longest
from typing import Final

from chainsim.users_protocols.timeline.steps import LEADERSHIP, OUTAGES, TimelineStep

NEAR: Final = 1
RELATED: Final = 2
FAR: Final = 6
"""The distances from a step to those that explain it; see ``_reasons``."""
MAX_COPIES: Final = 2
"""The number of messages from one peer that are shown among the votes for a step."""


def behind(
    steps: list[TimelineStep], ends: list[TimelineStep], index: int
) -> Iterator[list[TimelineStep]]:
    """Yield the violating steps ``ends`` with their votes, then their causes, nearest first.

    ``index`` is the log position that they decide, or 0.
    """
    numbered = {step.number: step for step in steps}
    voters = [{vote.event.peer for vote in (*_votes(steps, end), end)} for end in ends]
    suspects = set.intersection(*voters) if ends[1:] else set()
    queue = [(0, -end.number) for end in ends]
    queue += [(NEAR, -_proposal(steps, end, index)) for end in ends]
    # A node may only have been told the outcome, so the sender's reasons matter too.
    queue += [(RELATED, -end.cause) for end in ends]
    heapq.heapify(queue)
    while queue and queue[0][0] <= FAR + NEAR:
        distance, key = heapq.heappop(queue)
        if (step := numbered.pop(-key, None)) is not None:
            votes = [*_votes(steps, step), step] if step.effects else [step]
            yield votes
            for more, number in _reasons(_earlier(steps, step), votes, suspects, index):
                heapq.heappush(queue, (distance + more, -number))


def _earlier(steps: list[TimelineStep], step: TimelineStep) -> list[TimelineStep]:
    return [other for other in steps if other.lane == step.lane and other.number < step.number]


def _proposal(steps: list[TimelineStep], end: TimelineStep, index: int) -> int:
    """The number of the first step that proposed the value which ``end`` decides; 0 if none."""
    tokens = {
        effect.tokens for effect in end.effects if effect.what == "decide" and effect.index == index
    }
    for step in steps:
        for item in step.effects:
            if item.what == "send" and item.index == index and item.tokens[:1] in tokens - {()}:
                return step.number
    return 0


def _reasons(
    earlier: list[TimelineStep], votes: list[TimelineStep], suspects: set[str], index: int
) -> Iterator[tuple[int, int]]:
    """Yield (distance, step number) for the causes of ``votes``; nearer ones are shown first.
    Senders of a quorum's votes rank as far, except ``suspects``, who voted for both outcomes."""
    for vote in votes:
        yield NEAR if len(votes) == 1 or vote.event.peer in suspects else FAR, vote.cause
    about = [
        step for step in earlier if not index or any(item.index == index for item in step.items)
    ]
    for distance, whats, candidates in (
        (NEAR, LEADERSHIP, earlier),
        (RELATED, ("boot",), earlier[1:]),
        (RELATED, ("write", "replace"), about),
    ):
        if last := next((step for step in reversed(candidates) if step.has(*whats)), None):
            yield distance, last.number


def _votes(steps: list[TimelineStep], step: TimelineStep) -> list[TimelineStep]:
    """The earlier steps in which a node received votes that match the message of ``step``.

    Votes match by term and index and, unless the step decides, by kind. If a decision then lacks a
    majority, each other peer's last vote in that term is added, as Raft's replies are cumulative.
    A message that names a value is not.
    """
    event, decides = step.event, step.has("decide")
    if event.what != "receive":
        return []
    exact, covering = defaultdict(list), {}
    for earlier in _earlier(steps, step):
        other = earlier.event
        is_alike = other.shape == event.shape
        # A message with neither a term nor a value, such as a poll for an index, is no vote.
        may_vote = other.what == "receive" and (other.term is not None or other.tokens)
        is_counted = is_alike or (decides and may_vote and other.peer != earlier.lane)
        if is_counted and other.subject == event.subject:
            exact[other.peer, other.kind].append(earlier)
        elif is_alike and other.term == event.term and not event.tokens:
            covering[other.peer] = earlier
    votes = [vote for copies in exact.values() for vote in copies[-MAX_COPIES:]]
    voters = {step.lane, event.peer, *(peer for peer, _ in exact)}
    if decides and 2 * len(voters) <= len({other_step.lane for other_step in steps}):
        votes += [vote for peer, vote in covering.items() if peer not in voters]
    return votes


def during_stall(steps: list[TimelineStep], index: int, node: str) -> Iterator[list[TimelineStep]]:
    """Yield the first and last step of a stall, then the latest example of each kind of step.

    Examples alternate between the stuck ``node``, the undecided ``index``, lost messages, outages
    and elections, and all other steps.
    """
    yield [steps[0], steps[-1]]
    topics: tuple[Callable[[TimelineStep], bool], ...] = (
        lambda step: step.lane == node,
        lambda step: any(item.index == index for item in step.items),
        lambda step: any(item.fate for item in step.effects),
        lambda step: step.has(*OUTAGES, *LEADERSHIP),
        lambda step: True,
    )
    latest = [
        {step.pattern: step for step in steps if concerns(step)}.values() for concerns in topics
    ]
    for row in zip_longest(
        *(sorted(examples, key=lambda step: -step.number) for examples in latest)
    ):
        for step in filter(None, row):
            votes = _votes(steps, step) if step.event.index == index else []
            yield [*{vote.event.peer: vote for vote in (*votes, step)}.values()]

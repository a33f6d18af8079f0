"""Picks the steps of a failed run that best explain the failure, for a short timeline.

A *step* is one event at one node (its ``lane``), with the effects that the node produced.
``violation_causes`` ranks the steps that led to a wrong decision, and ``during_stall`` those of a
run that stopped making progress. Both yield groups of steps, the most relevant first. A group is
shown in full or not at all, so that a reader who counts the votes of a quorum sees all of them.
"""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import zip_longest
from typing import Final

from chainsim.users_protocols.timeline.steps import LEADERSHIP, OUTAGES, TimelineStep

NEAR: Final = 1
RELATED: Final = 2
FAR: Final = 6
"""How far a cause counts as lying from the step that it explains. Distances add up along a chain of
causes, and steps are shown in order of their total distance from the violation."""
MAX_COPIES: Final = 2
"""The number of messages from one peer that are shown among the votes for a step."""


def violation_causes(
    steps: list[TimelineStep], ends: list[TimelineStep], index: int
) -> Iterator[list[TimelineStep]]:
    """Yield the steps ``ends`` in which the violation happened, and then their causes, nearest
    first. Each comes with the votes that led to it.

    ``index`` is the log position that ``ends`` decide, or 0.
    """
    numbered = {step.number: step for step in steps}
    voters = [{vote.event.peer for vote in (*_votes(steps, end), end)} for end in ends]
    # The peers that voted for each of several conflicting decisions.
    suspects = set.intersection(*voters) if len(ends) > 1 else set()
    # A shortest-path search over (distance, -step number), so that later steps win ties.
    queue = [(0, -end.number) for end in ends]
    queue += [(NEAR, -_proposal(steps, end, index)) for end in ends]
    # A node may only have been told of the decision, so also follow the step that sent the message.
    queue += [(RELATED, -end.cause) for end in ends]
    heapq.heapify(queue)
    while queue and queue[0][0] <= FAR + NEAR:
        distance, key = heapq.heappop(queue)
        if (step := numbered.pop(-key, None)) is not None:
            votes = [*_votes(steps, step), step] if step.effects else [step]
            yield votes
            for more, number in _reasons(_earlier_in_lane(steps, step), votes, suspects, index):
                heapq.heappush(queue, (distance + more, -number))


def _earlier_in_lane(steps: list[TimelineStep], step: TimelineStep) -> list[TimelineStep]:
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
    """Yield (distance, step number) for the causes of a group of ``votes`` at one node.

    These are the steps that sent the votes, and the node's last change of leader, restart and disk
    write among its ``earlier`` steps. The senders of a whole quorum are mostly of little interest,
    so they count as far, unless they are ``suspects``.
    """
    for vote in votes:
        yield NEAR if len(votes) == 1 or vote.event.peer in suspects else FAR, vote.cause
    about = [
        step for step in earlier if not index or any(item.index == index for item in step.items)
    ]
    for distance, item_types, candidates in (
        (NEAR, LEADERSHIP, earlier),
        (RELATED, ("boot",), earlier[1:]),
        (RELATED, ("write", "replace"), about),
    ):
        if last := next((step for step in reversed(candidates) if step.has(*item_types)), None):
            yield distance, last.number


def _votes(steps: list[TimelineStep], step: TimelineStep) -> list[TimelineStep]:
    """The earlier steps in which the same node received votes like the message of ``step``.

    Votes match if they have the same term and index. They must also be of the same kind, unless the
    step makes a decision. In Raft, a reply for a later index also confirms earlier ones. So if the
    matching votes of a decision are no majority, the other peers' last replies in that term are
    added, provided that such replies name no particular value.
    """
    event, decides = step.event, step.has("decide")
    if event.what != "receive":
        return []
    exact, covering = defaultdict(list), {}
    for earlier in _earlier_in_lane(steps, step):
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

    The examples are taken in turn from five topics: the stuck ``node``, the undecided log position
    ``index``, lost messages, outages and elections, and all steps.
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
            # Show the example with its votes, but only the last one from each peer.
            yield [*{vote.event.peer: vote for vote in (*votes, step)}.values()]

"""Draws false messages from the parts of all that an attacker has sent and received.

A random value is nearly always refused by a receiver's first test. So a forgery replaces one part
of a true message by another part of the same sort, and lets equal values elsewhere follow. The
kernel verifies each forgery that is sent; nothing here needs to be exact.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable
from itertools import islice
from typing import Any, Final

import msgspec

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.colours import is_id
from chainsim.explore.protocol.directed.drafts import (
    Draft,
    Followers,
    Place,
    followers_of,
    items_of,
    key_of,
    places_from,
    places_in,
    slot_of,
    with_items,
)
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import Goal
from chainsim.external.port import INDEX_FIELDS, TERM_FIELDS
from chainsim.external.values import COLLECTIONS, MARK
from chainsim.protocol_run.admission import signed_as
from chainsim.protocol_run.lies import own_token
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process
from consensus.external import field_at
from nodes.byzantine.forging.signed_parts import parts

RIVAL: Final = 60
"""The forgeries in which a rival finally replaces the favourite."""
KNOWN_RIVAL: Final = 50
SELF_CERTIFIED: Final = 30
"""Of those, the ones whose rival is not a token of the attacker's own, and the ones whose
certificates then have only the attacker's own vote."""
BOUND_PLACE: Final = 15
"""The changes that may hit a value beside other validators' votes. Few receivers overlook one."""
FOLLOW: Final = 80
NUMBERS_STAY: Final = 35
NUMBERS_SPREAD: Final = 50
"""The changes that equal values follow; of those, the ones that leave numbers alone; and of the
rest, the ones that a number also follows under other names, as a round does in a lock."""
NEIGHBOUR: Final = 50
OWN_TOKEN: Final = 40
NEW_CERTIFICATE: Final = 70
DAMAGED_LIST: Final = 35
"""The odds of a value that is made for its place, and not taken from a known message."""
NEWEST_PART: Final = 35
"""The odds of taking the newest known part, which honest nodes may not have seen yet."""
SAME_VOTES: Final = 85
PADDED: Final = 60
"""The new certificates whose votes are of the expected class, and the short ones that the attacker
fills up with its own vote."""


class Forgeries:
    """The parts that one Byzantine validator knows, and the forgeries that it makes of them."""

    def __init__(self, driver: Driver, goal: Goal, sender: Process, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._sender: Final = sender
        self._choices: Final = choices
        self._layout: Final = driver.lies.layout
        self.models: Final[dict[str, list[Message]]] = defaultdict(list)
        """The known true messages by kind, oldest first."""
        self._parts: Final[dict[Hashable, dict[bytes, Any]]] = defaultdict(dict)
        """The distinct known parts by their slot, and again by their sort, oldest first."""
        self._ballots: Final[dict[Hashable, dict[str, Any]]] = defaultdict(dict)
        """The vote of each signer, by all that it says, and again by its class and labels."""
        self._places: Final[dict[Message, list[Place]]] = {}
        self._learnt = 0

    def learn(self) -> None:
        """Take in the messages that the attacker has got since the last call."""
        known = self._driver.kernel.known[self._sender.id]
        for message in islice(known, self._learnt, None):
            if message.kind not in self._driver.habits.chatter:
                self.models[message.kind].append(message)
                self._add((), self._driver.lies.document(message))
        self._learnt = len(known)

    def _add(self, slot: Hashable, value: Any) -> None:
        text = msgspec.json.encode(value)
        self._parts[slot].setdefault(text, value)
        alike = self._parts[self._sort(value)]
        if text in alike:
            return
        alike[text] = value
        for key, part in parts(value).items():
            if key != MARK:
                self._add(slot_of(slot, value, key), part)
        signer_key = self._layout.signer_key(value)
        if signer_key is not None:
            fields = parts(value)
            body = msgspec.json.encode([part for key, part in fields.items() if key != signer_key])
            labels = repr([fields.get(name) for name in (MARK, *INDEX_FIELDS, *TERM_FIELDS)])
            self._ballots[body][fields[signer_key]] = value
            self._ballots[labels].setdefault(fields[signer_key], value)

    def _sort(self, value: Any) -> Hashable:
        """A name that the values share which could stand in the place of this one."""
        if type(value) is dict:
            return str(value.get(MARK, "")) or (
                *value,
                self._sort(next(iter(value.values()), None)),
            )
        if type(value) is list:
            return "list", self._sort(value[0]) if value else None
        if type(value) is str and value in self._driver.kernel.tokens:
            return "token"
        return "id" if type(value) is str and is_id(value) else type(value).__name__

    def draw(self, model: Message, round_: int, changes: int, *, keeps_round: bool) -> Any:
        """A forgery of a model, for a round, and with up to this many further changes."""
        reading = self._driver.lies.in_own_name(self._sender, model)
        if model not in self._places:
            places = places_in(reading.document, reading.paths, self._layout, self._sender.id)
            self._places[model] = places
        draft = Draft(reading.document, self._places[model])
        if model.is_labelled and model.round != round_:
            draft.follow({key_of(field, model.round): round_ for field in TERM_FIELDS})
        if keeps_round:
            labels = [(field,) for field in TERM_FIELDS]
            draft.places = [place for place in draft.places if place.path not in labels]
        for _ in range(changes):
            self._change(draft)
        if self._choices.chance(RIVAL):
            rival = self._rival()
            followers = self._towards(rival, [place.value for place in draft.places])
            draft.follow(followers)
            if followers and self._choices.chance(SELF_CERTIFIED):
                self._certify_alone(draft, rival)
        return draft.document

    def _rival(self) -> dict[Hashable, str]:
        """Choose a rival, and return its token and its id by their sorts. The attacker can't
        compute an id, so only a rival that some node has voted for has one."""
        colours = self._driver.colours
        ids = [
            id_ for id_ in self._parts["id"].values() if self._goal.is_rival(colours.of_part(id_))
        ]
        if ids and self._choices.chance(KNOWN_RIVAL):
            id_ = self._choices.pick(ids)
            # The last token of a child's colour is its own.
            for token in reversed(self._parts["token"].values()):
                if colours.of_token(token) & colours.of_part(id_):
                    return {"token": token, "id": id_}
        return {"token": own_token(self._sender)}

    def _towards(self, rival: dict[Hashable, str], values: Iterable[Any]) -> Followers:
        """Map the favourite's token and id among some values to those of a rival."""
        followers: Followers = {}
        for value in values:
            if self._sort(value) in rival and not self._shuns_favourite(value):
                followers[value] = rival[self._sort(value)]
        return followers

    def _certify_alone(self, draft: Draft, rival: dict[Hashable, str]) -> None:
        """Replace the certificates for the favourite by the attacker's own vote for a rival, once
        or repeated."""
        quorum = self._driver.kernel.judge.committee.quorum
        copies = self._choices.pick((1, quorum, quorum))
        for place in list(draft.places):
            votes = items_of(place.value)
            signer_key = self._layout.signer_key(votes[0]) if votes else None
            if signer_key is None or place not in draft.places or self._shuns_favourite(votes):
                continue
            own = self._signed(votes[0])
            # The vote must agree with what stands beside it, such as the round.
            beside = parts(field_at(draft.document, place.path[:-1]))
            followers = self._towards(rival, parts(own).values())
            for key, value in list(parts(own).items()):
                if type(value) is str and value in followers:
                    own[key] = followers[value]
                elif type(key) is str and key in beside and key not in (MARK, signer_key):
                    own[key] = beside[key]
            draft.put(place, with_items(place.value, [own] * copies))

    def _change(self, draft: Draft) -> None:
        """Replace one part, and perhaps let equal values in other places follow."""
        choices = self._choices
        # The content of a wrapper changes with its wrapper.
        places = [place for place in draft.places if place.path[-1] not in COLLECTIONS]
        if not choices.chance(BOUND_PLACE):
            places = [place for place in places if not place.is_bound or parts(place.value)]
        if not places:
            return
        place = choices.best_of(places, 2, _promise_of)
        new = self._other_value(place)
        draft.put(place, new)
        if choices.chance(FOLLOW):
            followers = followers_of(place.path[-1], place.value, new)
            draft.follow(self._with_numbers(followers, draft), place.path)
        draft.places += places_from(place._replace(value=new), self._layout, self._sender.id)

    def _with_numbers(self, followers: Followers, draft: Draft) -> Followers:
        """Choose how far the numbers among some followers reach."""
        numbers = {old[1]: new for old, new in followers.items() if isinstance(old, tuple)}
        if self._choices.chance(NUMBERS_STAY):
            return {old: new for old, new in followers.items() if not isinstance(old, tuple)}
        if self._choices.chance(NUMBERS_SPREAD):
            for place in draft.places:
                if len(place.path) > 1 and type(place.value) is int and place.value in numbers:
                    followers[key_of(place.path[-1], place.value)] = numbers[place.value]
        return followers

    def _other_value(self, place: Place) -> Any:
        choices = self._choices
        old = place.value
        sort = self._sort(old)
        if sort == "int" and choices.chance(NEIGHBOUR):
            return max(0, old + choices.pick((-1, 1)))
        if sort == "token" and choices.chance(OWN_TOKEN):
            return own_token(self._sender)
        known = self._parts[place.slot]
        if isinstance(old, dict | list) or sort in ("token", "id"):
            known = known | self._parts[sort]
        # An empty list shows no votes, but the other lists in its slot may.
        example = next((value for value in (old, *known.values()) if items_of(value)), None)
        items = items_of(example)
        has_votes = bool(items) and self._layout.signer_key(items[0]) is not None
        if has_votes and choices.chance(NEW_CERTIFICATE):
            return with_items(example, self._certificate(items))
        if items_of(old) and choices.chance(DAMAGED_LIST):
            shorter = choices.sample(items, len(items) - 1)
            return with_items(old, choices.pick((shorter, [choices.pick(items)] * len(items))))
        others = [value for value in known.values() if value != old]
        if not others:
            return old
        if choices.chance(NEWEST_PART):
            return others[-1]
        return choices.best_of(others, 2, self._shuns_favourite)

    def _shuns_favourite(self, value: Any) -> bool:
        return not self._driver.colours.of_part(value) & self._goal.favourite

    def _certificate(self, like: list[Any]) -> list[Any]:
        """Known votes that belong together, with the attacker's own."""
        choices = self._choices
        quorum = self._driver.kernel.judge.committee.quorum
        ballots = list(self._ballots.values())
        if not ballots:
            return like
        sort = self._sort(like[0])
        alike = [ballot for ballot in ballots if self._sort(next(iter(ballot.values()))) == sort]
        if alike and choices.chance(SAME_VOTES):
            ballots = alike

        def rank(ballot: dict[str, Any]) -> tuple[bool, bool]:
            return len({*ballot, self._sender.id}) >= quorum, self._shuns_favourite(ballot)

        ballot = choices.best_of(ballots, choices.pick((1, 3, 8)), rank)
        own = self._signed(choices.pick(list(ballot.values())))
        others = [vote for signer, vote in ballot.items() if signer != self._sender.id]
        votes = [own, *choices.sample(others, max(quorum, len(like)) - 1)]
        if choices.chance(PADDED):
            votes += [own] * (quorum - len(votes))
        return votes

    def _signed(self, vote: Any) -> Any:
        """The same vote in the attacker's name."""
        signer = vote[self._layout.signer_key(vote)]
        return signed_as(vote, signer, self._sender.id, self._layout)


def _promise_of(place: Place) -> int:
    """Ranks places. A whole certificate or block is valid more often than a changed number."""
    depth = len(place.path)
    return -depth - 2 if type(place.value) is int else -depth

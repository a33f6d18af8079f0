"""Forges messages for a Byzantine node, in a search for safety bugs in a user's protocol.

The search doesn't understand the protocol's JSON messages, and receivers refuse nearly all random
values. So a forgery starts from a genuine message, its *template*. One part is replaced by another
of the same shape that the node has seen, such as a block by another block. Nothing here must be
exact: the simulator later drops any forgery that the attacker couldn't have signed.

The aim is to get a *rival* value decided in place of the *incumbent*, the value that is decided or
leading. Messages name a value by its *token* (a string that stands for client requests) or by an
*id*, such as a block's hash. The driver's ``tracker`` infers which values a part supports, as a bit
mask. A ``Place`` is a position in a message that may be changed, and the key ``MARK`` holds an
object's class name. A message's *labels* are its log index and round.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable
from itertools import islice
from typing import Any, Final

import msgspec

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.drafts import (
    Draft,
    Place,
    Substitutions,
    field_id_of,
    items_of,
    key_of,
    places_from,
    places_in,
    substitutions_of,
    with_items,
)
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import ForkGoal
from chainsim.explore.protocol.directed.value_tracking import looks_like_id
from chainsim.users_protocols.external.port import INDEX_FIELDS, TERM_FIELDS
from chainsim.users_protocols.external.values import COLLECTIONS, MARK
from chainsim.users_protocols.protocol_run.admission import replace_signatures
from chainsim.users_protocols.protocol_run.lies import own_token
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from consensus.declaring.external import field_at
from nodes.byzantine.forging.signed_parts import json_children

# Each constant is the probability of the choice that its docstring describes.
RIVAL_PERCENT: Final = 60
"""A forgery's last change replaces the incumbent by a rival, which random changes seldom do."""
KNOWN_RIVAL_PERCENT: Final = 50
"""The rival is a value that some node has voted for. Otherwise it is the attacker's own token."""
SELF_CERTIFIED_PERCENT: Final = 30
"""The rival's certificates have only the attacker's vote, which tests the counting of signers."""
CERTIFIED_PLACE_PERCENT: Final = 15
"""A change may alter a value that other validators have signed. Receivers mostly notice that."""
SUBSTITUTE_PERCENT: Final = 80
"""A change also applies to equal values elsewhere, so that the message stays consistent."""
KEEP_NUMBERS_PERCENT: Final = 35
"""A substitution leaves numbers alone, since they may be equal by coincidence."""
SPREAD_NUMBERS_PERCENT: Final = 50
"""A changed number also changes in fields of other names: a round may recur as a locked round."""
OFF_BY_ONE_PERCENT: Final = 50
"""A number changes by one, which tests the boundaries of comparisons."""
OWN_TOKEN_PERCENT: Final = 40
"""A token becomes the attacker's own, which gives a rival even if no node has proposed one."""
NEW_CERTIFICATE_PERCENT: Final = 70
"""A list of votes is assembled anew, since known votes may form a quorum that no node has sent."""
DAMAGED_LIST_PERCENT: Final = 35
"""A list loses an item or repeats one, which tests the checks of length and of duplicates."""
NEWEST_PART_PERCENT: Final = 35
"""A part is replaced by the newest known one, which honest nodes may not have seen yet."""
SAME_CLASS_PERCENT: Final = 85
"""A new certificate has votes of the expected class. The others test whether that is checked."""
PADDED_PERCENT: Final = 60
"""A short certificate is padded with the attacker's vote, so that it passes a check of length."""
VOTE_SET_DRAWS: Final = (1, 3, 8)
"""The choices for how many vote sets are sampled for a certificate; the best of them is used."""


class Forgeries:
    """The parts that one Byzantine validator knows, and the forgeries that it makes of them."""

    def __init__(self, driver: Driver, goal: ForkGoal, sender: Process, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._sender: Final = sender
        self._choices: Final = choices
        self._layout: Final = driver.lies.layout
        self.templates: Final[dict[str, list[Message]]] = defaultdict(list)
        """The known genuine messages by kind, oldest first."""
        self._parts: Final[dict[Hashable, dict[bytes, Any]]] = defaultdict(dict)
        """Field or shape -> the distinct parts seen with it, by their JSON text, oldest first."""
        self._vote_sets: Final[dict[Hashable, dict[str, Any]]] = defaultdict(dict)
        """Sets of votes that could form a certificate, each as {signer: vote}. A vote is in two
        sets: with the votes of equal content, and with those of equal class and labels."""
        self._places: Final[dict[Message, list[Place]]] = {}
        self._learnt = 0  # the number of messages indexed so far

    def learn(self) -> None:
        """Index the messages that the attacker has sent or received since the last call."""
        known = self._driver.kernel.known[self._sender.id]
        for message in islice(known, self._learnt, None):
            if not self._driver.is_gossip(message):
                self.templates[message.kind].append(message)
                self._index_value((), self._driver.lies.document(message))
        self._learnt = len(known)

    def _index_value(self, field_id: Hashable, value: Any) -> None:
        """Index a value and all its parts; a signed one also as a vote."""
        text = msgspec.json.encode(value)
        self._parts[field_id].setdefault(text, value)
        alike = self._parts[self._shape(value)]
        if text in alike:
            return
        alike[text] = value
        for key, part in json_children(value).items():
            if key != MARK:
                self._index_value(field_id_of(field_id, value, key), part)
        signer_key = self._layout.signer_key(value)
        if signer_key is not None:
            fields = json_children(value)
            body = msgspec.json.encode([part for key, part in fields.items() if key != signer_key])
            labels = repr([fields.get(name) for name in (MARK, *INDEX_FIELDS, *TERM_FIELDS)])
            self._vote_sets[body][fields[signer_key]] = value
            self._vote_sets[labels].setdefault(fields[signer_key], value)

    def _shape(self, value: Any) -> Hashable:
        """A key that is equal for values that can replace each other, such as two blocks."""
        if type(value) is dict:
            if class_name := str(value.get(MARK, "")):
                return class_name
            first_value = next(iter(value.values()), None)
            return *value, self._shape(first_value)
        if type(value) is list:
            return "list", self._shape(value[0]) if value else None
        if type(value) is str and value in self._driver.kernel.tokens:
            return "token"
        return "id" if type(value) is str and looks_like_id(value) else type(value).__name__

    def draw(self, template: Message, round_: int, changes: int, *, keeps_round: bool) -> Any:
        """Move a template to a round, make up to ``changes`` changes, and return its JSON value."""
        reading = self._driver.lies.in_own_name(self._sender, template)
        if template not in self._places:
            places = places_in(reading.document, reading.paths, self._layout, self._sender.id)
            self._places[template] = places
        draft = Draft(reading.document, self._places[template])
        if template.is_labelled and template.round != round_:
            draft.substitute({key_of(field, template.round): round_ for field in TERM_FIELDS})
        if keeps_round:
            labels = [(field,) for field in TERM_FIELDS]
            draft.places = [place for place in draft.places if place.path not in labels]
        for _ in range(changes):
            self._change_part(draft)
        if self._choices.chance(RIVAL_PERCENT):
            rival = self._choose_rival()
            substitutions = self._to_rival(rival, [place.value for place in draft.places])
            draft.substitute(substitutions)
            if substitutions and self._choices.chance(SELF_CERTIFIED_PERCENT):
                self._certify_alone(draft, rival)
        return draft.document

    def _choose_rival(self) -> dict[Hashable, str]:
        """Choose a rival, and return it as {"token": ..., "id": ...}. The attacker can't compute
        ids, so its own token comes without one."""
        tracker = self._driver.tracker
        known_ids = self._parts["id"].values()
        ids = [id_ for id_ in known_ids if self._goal.is_rival(tracker.of_part(id_))]
        if ids and self._choices.chance(KNOWN_RIVAL_PERCENT):
            id_ = self._choices.pick(ids)
            # A block also supports its ancestors' tokens, so take the newest token that matches.
            for token in reversed(self._parts["token"].values()):
                if tracker.of_token(token) & tracker.of_part(id_):
                    return {"token": token, "id": id_}
        return {"token": own_token(self._sender)}

    def _to_rival(self, rival: dict[Hashable, str], values: Iterable[Any]) -> Substitutions:
        """Map the incumbent's token and id among some values to those of a rival."""
        substitutions: Substitutions = {}
        for value in values:
            if self._shape(value) in rival and not self._omits_incumbent(value):
                substitutions[value] = rival[self._shape(value)]
        return substitutions

    def _certify_alone(self, draft: Draft, rival: dict[Hashable, str]) -> None:
        """Replace the incumbent's certificates by copies of the attacker's vote for a rival."""
        quorum = self._driver.kernel.judge.committee.quorum
        copies = self._choices.pick((1, quorum, quorum))
        for place in list(draft.places):
            votes = items_of(place.value)
            signer_key = self._layout.signer_key(votes[0]) if votes else None
            if signer_key is None or place not in draft.places or self._omits_incumbent(votes):
                continue
            own_vote = self._signed(votes[0])
            # Copy fields such as the round from the object that contains the certificate.
            enclosing = json_children(field_at(draft.document, place.path[:-1]))
            substitutions = self._to_rival(rival, json_children(own_vote).values())
            for key, value in list(json_children(own_vote).items()):
                if type(value) is str and value in substitutions:
                    own_vote[key] = substitutions[value]
                elif type(key) is str and key in enclosing and key not in (MARK, signer_key):
                    own_vote[key] = enclosing[key]
            draft.put(place, with_items(place.value, [own_vote] * copies))

    def _change_part(self, draft: Draft) -> None:
        """Replace one part, and perhaps also the equal values in other places."""
        choices = self._choices
        # A list is encoded as {"@list": [...]}. Change it as a whole, and not its inner array.
        places = [place for place in draft.places if place.path[-1] not in COLLECTIONS]
        if not choices.chance(CERTIFIED_PLACE_PERCENT):
            places = [
                place for place in places if not place.is_certified or json_children(place.value)
            ]
        if not places:
            return
        place = choices.best_of(places, 2, _rank_place)
        new = self._other_value(place)
        draft.put(place, new)
        if choices.chance(SUBSTITUTE_PERCENT):
            substitutions = substitutions_of(place.path[-1], place.value, new)
            draft.substitute(self._with_numbers(substitutions, draft), place.path)
        draft.places += places_from(place._replace(value=new), self._layout, self._sender.id)

    def _with_numbers(self, substitutions: Substitutions, draft: Draft) -> Substitutions:
        """Choose where numbers are substituted: nowhere, in fields of the same name, or in all."""
        # The key of a number is a (field, number) tuple; see ``key_of``.
        numbers = {old[1]: new for old, new in substitutions.items() if isinstance(old, tuple)}
        if self._choices.chance(KEEP_NUMBERS_PERCENT):
            return {old: new for old, new in substitutions.items() if not isinstance(old, tuple)}
        if self._choices.chance(SPREAD_NUMBERS_PERCENT):
            for place in draft.places:
                if len(place.path) > 1 and type(place.value) is int and place.value in numbers:
                    substitutions[key_of(place.path[-1], place.value)] = numbers[place.value]
        return substitutions

    def _other_value(self, place: Place) -> Any:
        """Draw a replacement for the value at a place."""
        choices = self._choices
        old = place.value
        shape = self._shape(old)
        if shape == "int" and choices.chance(OFF_BY_ONE_PERCENT):
            return max(0, old + choices.pick((-1, 1)))
        if shape == "token" and choices.chance(OWN_TOKEN_PERCENT):
            return own_token(self._sender)
        known = self._parts[place.field_id]
        if isinstance(old, dict | list) or shape in ("token", "id"):
            known = known | self._parts[shape]
        # To tell whether an empty list is meant for votes, look at other values of its field.
        example = next((value for value in (old, *known.values()) if items_of(value)), None)
        items = items_of(example)
        has_votes = bool(items) and self._layout.signer_key(items[0]) is not None
        if has_votes and choices.chance(NEW_CERTIFICATE_PERCENT):
            return with_items(example, self._forge_certificate(items))
        if items_of(old) and choices.chance(DAMAGED_LIST_PERCENT):
            shorter = choices.sample(items, len(items) - 1)
            return with_items(old, choices.pick((shorter, [choices.pick(items)] * len(items))))
        others = [value for value in known.values() if value != old]
        if not others:
            return old
        if choices.chance(NEWEST_PART_PERCENT):
            return others[-1]
        return choices.best_of(others, 2, self._omits_incumbent)

    def _omits_incumbent(self, value: Any) -> bool:
        return not self._driver.tracker.of_part(value) & self._goal.incumbent

    def _forge_certificate(self, like: list[Any]) -> list[Any]:
        """Build a replacement for the votes ``like`` from matching votes and the attacker's own."""
        choices = self._choices
        quorum = self._driver.kernel.judge.committee.quorum
        vote_sets = list(self._vote_sets.values())
        if not vote_sets:
            return like
        shape = self._shape(like[0])
        alike = [group for group in vote_sets if self._shape(next(iter(group.values()))) == shape]
        if alike and choices.chance(SAME_CLASS_PERCENT):
            vote_sets = alike

        def rank(vote_set: dict[str, Any]) -> tuple[bool, bool]:
            return len({*vote_set, self._sender.id}) >= quorum, self._omits_incumbent(vote_set)

        vote_set = choices.best_of(vote_sets, choices.pick(VOTE_SET_DRAWS), rank)
        own_vote = self._signed(choices.pick(list(vote_set.values())))
        others = [vote for signer, vote in vote_set.items() if signer != self._sender.id]
        votes = [own_vote, *choices.sample(others, max(quorum, len(like)) - 1)]
        if choices.chance(PADDED_PERCENT):
            votes += [own_vote] * (quorum - len(votes))
        return votes

    def _signed(self, vote: Any) -> Any:
        """The same vote in the attacker's name."""
        signer = vote[self._layout.signer_key(vote)]
        return replace_signatures(vote, signer, self._sender.id, self._layout)


def _rank_place(place: Place) -> int:
    """Rank outer parts first, and numbers last: replacing a whole block more often stays valid."""
    depth = len(place.path)
    return -depth - 2 if type(place.value) is int else -depth

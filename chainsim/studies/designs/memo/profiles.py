"""Says what each design is made of: the first in full, and the others by how they differ from it.

A *seat* is a place in the validator set. A *standby site* is where a server, or a party's own
system, resumes after an outage.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.report.wording.names import city_name, own_system
from chainsim.report.wording.variants.setting_values import (
    distinct_value_phrases,
    standby_site_phrase,
)
from chainsim.report.wording.variants.settings import Settings
from chainsim.studies.designs.values import Profile, Seat
from chainsim.support.text.prose import abridge_list, first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from scenarios.syntax.overrides import parse_value
from scenarios.values.client_ids import party_of

MAX_NAMED_SEATS: Final = 7
"""The seats of a larger design are only counted, by city."""
MAX_SETTINGS: Final = 3
_ENTRY_BY_ID: Final = re.compile(r".*?\[(?!\d+\])(?P<id>[^]]+)\]\.?(?P<field>.*)")
_PROTOCOLS: Final = {"pbft": "PBFT", "qbft": "QBFT", "raft": "Raft", "besu": "Besu"}


def protocol_title(protocol: str) -> str:
    """A protocol's name as a sentence spells it."""
    return _PROTOCOLS.get(protocol, protocol)


def descriptions(designs: Sequence[Profile]) -> list[str]:
    """A sentence for each design."""
    first = designs[0]
    settings = _other_settings(designs)
    texts = []
    for design, own_settings in zip(designs, settings, strict=True):
        changes = None if design is first else _seat_changes(first, design)
        if changes is None:
            clauses = [_all_seats(design), *_features(design), *own_settings.values()]
            texts.append("; ".join(_abridged(clauses, len(own_settings))) + ".")
            continue
        changes += [clause for clause in _features(design) if clause not in _features(first)]
        changes += _lost_standbys(first, design)
        changed = [
            clause
            for path, clause in own_settings.items()
            if design.other_settings[path] != first.other_settings[path]
        ]
        clauses = _abridged([*changes, *changed], len(changed))
        but = f", but {'; '.join(clauses)}" if clauses else ""
        texts.append(f"As {first.label}{but}.")
    return texts


def _abridged(clauses: list[str], setting_count: int) -> list[str]:
    """Shortens the list of settings with which ``clauses`` ends."""
    split = len(clauses) - setting_count
    settings = abridge_list(clauses[split:], MAX_SETTINGS)
    if len(settings) < setting_count:
        settings[-1] += " settings differ"
    return [*clauses[:split], *settings]


def _name(design: Profile, id_: str) -> str:
    return design.names.get(id_, id_)


def _all_seats(design: Profile) -> str:
    if len(design.seats) <= MAX_NAMED_SEATS:
        return f"{_seat_count(design)}: {_holders_by_city(design, design.seats)}"
    counts = Counter(city_name(seat.city) for seat in design.seats if seat.city)
    cities = [f"{count} in {city}" for city, count in counts.most_common()]
    places = join_with_and(abridge_list(cities, MAX_NAMED_SEATS))
    return _seat_count(design) + (f": {places}" if places else "")


def _seat_count(design: Profile) -> str:
    count = plural(len(design.seats), "seat")
    of_state = sum(seat.is_state for seat in design.seats)
    return f"{count}, {of_state} of them the state's" if of_state else count


def _holders_by_city(design: Profile, seats: Iterable[Seat]) -> str:
    """Such as "Alder and Birch in North, Cedar in West"."""
    by_city: dict[str, list[str]] = {}
    for seat in seats:
        name = _name(design, seat.id)
        if seat.owner != seat.id:
            name += f" (owned by {_name(design, seat.owner)})"
        by_city.setdefault(seat.city, []).append(name)
    return ", ".join(
        join_with_and(names) + (f" in {city_name(city)}" if city else "")
        for city, names in by_city.items()
    )


def _seat_changes(first: Profile, design: Profile) -> list[str] | None:
    """The clauses on the seats that ``design`` adds, removes and moves. None if they wouldn't tell
    the whole difference, or would be too long."""
    before = {seat.id: seat for seat in first.seats}
    after = {seat.id: seat for seat in design.seats}
    kept = [seat for seat in design.seats if seat.id in before]
    for seat in kept:
        if replace(before[seat.id], city=seat.city, may_lead=seat.may_lead) != seat:
            return None  # it has another owner or role
    added = [seat for seat in design.seats if seat.id not in before]
    removed = [_name(first, id_) for id_ in before if id_ not in after]
    moved = [seat for seat in kept if seat.city != before[seat.id].city]
    if not kept or len(added) + len(removed) + len(moved) > MAX_NAMED_SEATS:
        return None

    clauses = []
    if added:
        clauses.append(f"also {_holders_by_city(design, added)}")
    if removed:
        clauses.append(f"no seat for {join_with_and(removed)}")
    if clauses:
        clauses[0] = f"with {_seat_count(design)}: {clauses[0]}"
    for seat in moved:
        place = city_name(seat.city) or "no stated city"
        clauses.append(f"{_name(design, seat.id)}'s server is in {place}")
    # The order decides who leads first.
    if [seat.id for seat in kept] != [id_ for id_ in before if id_ in after]:
        clauses.append("the seats are in another order")
    return clauses


def _features(design: Profile) -> list[str]:
    """The clauses on a design's protocol, leaders and standby sites."""
    leaders = [_name(design, seat.id) for seat in design.seats if seat.may_lead]
    who_leads = "any seat may lead"
    if len(leaders) < len(design.seats):
        who_leads = f"only {join_with_and(abridge_list(leaders, MAX_NAMED_SEATS))} may lead"
    standbys = "; ".join(first_few(_standbys(design))) or "no standby sites"
    return [f"the protocol is {protocol_title(design.protocol)}", who_leads, standbys]


def _lost_standbys(first: Profile, design: Profile) -> list[str]:
    """A clause on the parties that have a standby site only in the ``first`` design. It is needless
    if ``design`` has none at all, since its features say so."""
    kept = {party_of(site.holder) for site in design.standbys}
    before = dict.fromkeys(party_of(site.holder) for site in first.standbys)
    lost = [_name(first, party) for party in before if party not in kept]
    return [f"no standby site for {join_with_and(first_few(lost))}"] if kept and lost else []


def _standbys(design: Profile) -> Iterator[str]:
    """A clause for each standby site, with all who use it."""
    holders: dict[tuple[str, int], list[str]] = {}
    for site in design.standbys:
        holders.setdefault((site.city, site.after_us), []).append(site.holder)
    seats = {seat.id for seat in design.seats}
    for (city, after_us), nodes in holders.items():
        names = []
        for party, count in Counter(map(party_of, nodes)).items():
            name = _name(design, party)
            if party in seats and count == 1:  # only one of its two systems moves
                name = f"{name}'s server" if party in nodes else own_system(name)
            names.append(name)
        verb = "have" if len(names) > 1 else "has"
        phrase = standby_site_phrase(city_name(city), long_duration(after_us))
        yield f"{join_with_and(first_few(names))} {verb} {phrase}"


def _other_settings(designs: Sequence[Profile]) -> list[dict[str, str]]:
    """For each design, a clause by path for the further settings in which the designs differ."""
    names = {id_: name for design in designs for id_, name in design.names.items()}
    clauses: list[dict[str, str]] = [{} for _ in designs]
    for path in designs[0].other_settings:
        texts = [design.other_settings[path] for design in designs]
        stated = [text for text in dict.fromkeys(texts) if text is not None]
        phrases = distinct_value_phrases(Settings(), path, [parse_value(text) for text in stated])
        for own, text in zip(clauses, texts, strict=True):
            value = "not set" if text is None else phrases[stated.index(text)]
            own[path] = f"{_setting_name(path, names)}: {value}"
    return clauses


def _setting_name(path: str, names: Mapping[str, str]) -> str:
    """Words for a path, in which an id may select an entry: ``genesis.parties[alder].city`` is
    "city of Alder"."""
    match = _ENTRY_BY_ID.fullmatch(path)
    if match is None:
        return Settings().name(path)
    entry = names.get(match["id"], match["id"])
    return f"{_setting_name(match['field'], names)} of {entry}" if match["field"] else entry

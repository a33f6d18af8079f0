"""Builds the genesis of a chain that continues the state of a retired one, its *predecessor*.

The genesis holds the predecessor's last state unchanged, so its root can be compared with the last
block's. The new chain's state at height 0 differs only in the validator set and in replaced party
keys. Heights and request numbers begin again. That is safe because each request names its chain, so
the predecessor's requests can't be replayed.
"""

import datetime
from collections.abc import Iterator, Mapping
from fractions import Fraction
from functools import lru_cache

from msgspec.structs import replace

from nodes.ledger.genesis import Genesis, Predecessor, Seat
from nodes.ledger.instruments.pricing import round_half_up
from nodes.ledger.instruments.quotes import PriceQuote, price_on
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Entries, Kind, Parts, Value, decode_entry
from nodes.ledger.store.state import State, of_kind, opening_state
from nodes.ledger.values.records import Configuration, Party, Removals, amounts_by_partition


def successor_of(
    old: Genesis, last: Predecessor, validators: tuple[Seat, ...], party_keys: Mapping[str, bytes]
) -> Genesis:
    """Build the genesis of a new chain that continues from a retired chain's state ``last``.
    ``party_keys`` maps ids to new keys. An unknown id becomes a new party with the role
    ``validator``."""
    entries = _decode_entries(last)

    def every(kind: Kind[Value, *Parts]) -> tuple[Value, ...]:
        return tuple(value for _, value in of_kind(entries, kind))

    parties = {party.id: party for party in (*old.parties, *every(kinds.PARTY))}
    for id_, key in party_keys.items():
        known = parties.get(id_, Party(id=id_, role="validator", public_key=key))
        parties[id_] = replace(known, public_key=key)
    first_day = entries[kinds.DAY].date if kinds.DAY in entries else old.first_business_day
    return replace(
        old,
        validators=validators,
        parties=tuple(parties.values()),
        first_business_day=first_day,
        accounts=every(kinds.ACCOUNT),
        series=every(kinds.SERIES),
        assets=every(kinds.ASSET),
        balances=(),
        fx_fixes=(),
        predecessor=last,
        prices=tuple(_opening_prices_on(first_day, old, entries)) if old.prices else old.prices,
    )


def _opening_prices_on(
    day: datetime.date, old: Genesis, entries: Entries
) -> Iterator[tuple[str, int]]:
    """Yield what the opening prices of ``old`` have become by ``day``, since bills rise to par."""
    series = {series.id: series for _, series in of_kind(entries, kinds.SERIES)}
    for id_, price_e4 in old.prices or ():
        if id_ not in series:  # The series has not been defined yet.
            yield id_, price_e4
            continue
        quote = PriceQuote(old.first_business_day, price_e4)
        yield id_, round_half_up(Fraction(price_on(series[id_], quote, day, old.closed)))


def first_state(genesis: Genesis) -> State:
    """The state at height 0 of any chain. It is cached, so callers must copy it.

    Raises ``ValueError`` if ``genesis.problems()`` isn't empty.
    """
    return _inherited_state(genesis) if genesis.predecessor else opening_state(genesis)


def opening_balances(genesis: Genesis) -> dict[tuple[str, str, str], int]:
    """The balances at height 0, by (account, asset, partition)."""
    opening: dict[tuple[str, str, str], int] = {}
    for balance in genesis.balances:
        place = (balance.account, balance.asset, balance.partition)
        opening[place] = opening.get(place, 0) + balance.amount
    if genesis.predecessor:
        balances = of_kind(first_state(genesis).values, kinds.BALANCE)
        opening |= amounts_by_partition((key[1], key[2], balance) for key, balance in balances)
    return opening


def _decode_entries(last: Predecessor) -> Entries:
    return Entries(decode_entry(key, value) for key, value in last.entries)


@lru_cache(maxsize=2)
def _inherited_state(genesis: Genesis) -> State:
    """The predecessor's last state, with the new genesis' validators and party keys."""
    assert genesis.predecessor
    if problems := genesis.problems():
        raise ValueError("; ".join(problems))
    inherited = _decode_entries(genesis.predecessor).items()
    values = Entries((key, value) for key, value in inherited if key[0] != kinds.COMMITTEE)
    for party in genesis.parties:
        before = values.get((kinds.PARTY, party.id))
        # For a replaced key, remember the name under which its request numbers were recorded.
        if before is not None and before.public_key != party.public_key:
            old_key = before.public_key.hex()
            del values[kinds.KEY, old_key]
            values[kinds.OLD_KEY, party.id, old_key] = (
                values.get((kinds.NUMBERS, party.id)) or party.id
            )
        values[kinds.PARTY, party.id] = replace(before or party, public_key=party.public_key)
        values[kinds.KEY, party.public_key.hex()] = party.id
    # The new validators form epoch 0. Pending removals are kept only for those who are among them.
    members = genesis.committee.members
    values[kinds.CONFIGURATION] = values[kinds.COMMITTEE, "0"] = Configuration(
        epoch=0, members=members
    )
    for member in members:
        values[kinds.VALIDATOR_KEY, member.public_key.hex()] = member.id
    queued = values.get(kinds.REMOVALS) or Removals(())
    leaving = tuple(id_ for id_ in queued.validators if id_ in genesis.committee)
    values[kinds.REMOVALS] = Removals(leaving) if leaving else None
    return State.of(values.items())

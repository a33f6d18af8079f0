"""Variants of the test genesis: with holders of bills, and with other validators."""

from msgspec.structs import replace

from nodes.ledger.genesis import Genesis, OpeningBalance, Seat
from tests.unit.ledger.support import GENESIS, MILLION, key

RATE_E4 = 1_600_000
BILLS = replace(
    GENESIS,
    balances=(
        *GENESIS.balances,
        OpeningBalance(
            account="exchange-a/main", asset="mtb-364", amount=30 * MILLION, fx_rate_e4=RATE_E4
        ),
        OpeningBalance(
            account="dealer-1/main", asset="mtb-364", amount=20 * MILLION, fx_rate_e4=2 * RATE_E4
        ),
    ),
)
FIRMS = ("exchange-a", "exchange-b")


def with_validators(*ids: str) -> Genesis:
    """A genesis with validators ``ids``; a change in block c takes effect after c + 3 or c + 4."""
    seats = tuple(Seat(id=id_, public_key=key(f"{id_} votes")) for id_ in ids)
    return replace(GENESIS, validators=seats, checkpoint_interval=2, window=4)


SIX = with_validators("node-1", "node-2", "node-3", "node-4", *FIRMS)

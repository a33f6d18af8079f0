"""Gridlock resolution: the most payments that can settle at once, in each payer's order.

This is the algorithm of Bech and Soramäki, "Gridlock Resolution in Interbank Payment Systems"
(2001). It starts with all payments, and takes the last one from a payer that would be overdrawn
until none would. A payer that is overdrawn with the most that it can still receive is overdrawn in
every solution that has this payment, so the result contains every other solution.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence

from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.values.market_records import Lot


def net_positions(lots: Sequence[Lot]) -> defaultdict[Holding, int]:
    """The net change of each (account, asset) balance if all the payments ``lots`` are made."""
    positions: defaultdict[Holding, int] = defaultdict(int)
    for lot in lots:
        positions[lot.source, lot.asset] -= lot.amount
        positions[lot.target, lot.asset] += lot.amount
    return positions


def resolve(lots: Sequence[Lot], free: Mapping[Holding, int]) -> list[int]:
    """The sorted indexes of the payments that can settle together by netting, without overdraft.
    ``lots`` are the payments sorted by their turn; ``free`` has each payer's balance."""
    queues: dict[Holding, list[int]] = {}
    for index, lot in enumerate(lots):
        queues.setdefault((lot.source, lot.asset), []).append(index)
    balances = net_positions(lots)
    for holding, amount in free.items():
        balances[holding] += amount
    unchecked = list(queues)
    while unchecked:
        payer = unchecked.pop()
        while balances[payer] < 0:
            lot = lots[queues[payer].pop()]
            balances[payer] += lot.amount
            balances[lot.target, lot.asset] -= lot.amount
            unchecked.append((lot.target, lot.asset))
    return sorted(index for queue in queues.values() for index in queue)

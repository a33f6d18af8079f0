"""Gridlock resolution: finds the most queued payments that can settle at once, in each payer's
order.

If A owes B and B owes A, neither may have the cash to pay first, but both can pay together. A
``Lot`` is one payment's source, target, asset and amount.

This is the algorithm of Bech and Soramäki, "Gridlock Resolution in Interbank Payment Systems"
(2001). It starts with all payments, and drops the last one of a payer that would be overdrawn,
until none would. Dropping payments never gives that payer more cash, so no solution can include the
dropped one. The result therefore contains every other solution.
"""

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
            # The payee has lost this income, and may be overdrawn in turn.
            unchecked.append((lot.target, lot.asset))
    return sorted(index for queue in queues.values() for index in queue)

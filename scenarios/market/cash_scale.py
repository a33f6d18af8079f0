"""Applies ``genesis.cash_scale``, a factor on the opening cash balances that tests how much
liquidity a market needs.

Only the ledger's genesis is scaled. The scenario keeps the stated balances beside the factor, so a
saved or replayed scenario is never scaled twice.
"""

from msgspec.structs import replace

from nodes.ledger.genesis import Genesis
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY
from scenarios.values.units import PPM


def with_scaled_cash(genesis: Genesis, scale_ppm: int | None) -> Genesis:
    """Scale the free cash of all parties but issuers and central banks, rounding down."""
    if scale_ppm is None:
        return genesis
    owners = {account.id: account.owner for account in genesis.accounts}
    exempt = {party.id for party in genesis.parties if party.role in (MINISTRY, CENTRAL_BANK)}
    balances = []
    for balance in genesis.balances:
        # Frozen cash can't be spent, and the order that unfreezes it names the unscaled sum.
        is_free_cash = balance.asset in genesis.currencies and not balance.frozen_by
        if not is_free_cash or owners.get(balance.account) in exempt:
            balances.append(balance)
        else:
            # Workloads choose among the funded accounts, so emptying one would change the plan.
            amount = max(1, balance.amount * scale_ppm // PPM)
            balances.append(replace(balance, amount=amount))
    return replace(genesis, balances=tuple(balances))

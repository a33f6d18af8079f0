"""The rows of the growth benchmark: one for each kind of workload, and one for each thing that
accumulates in the ledger or in a run.

A row is a function from a size to a scenario, and the first line of its docstring names the unit.
Entries accumulate over many blocks or days, so that a scan of them in each makes a row quadratic.
"""

from collections.abc import Callable
from typing import Final

from tools.growth import contracts, ledger_state, networks, workloads
from tools.growth.parts import Files

_SIZES: Final[dict[Callable[[int], Files], int]] = {
    workloads.transfers: 200,
    workloads.requests: 200,
    workloads.steps: 150,
    workloads.verbs: 200,
    workloads.halts: 50,
    workloads.moves: 100,
    workloads.repeated_moves: 12,
    workloads.mints: 40,
    workloads.tokens: 25,
    workloads.epochs: 5,
    workloads.backlog: 40,
    workloads.log: 120,
    workloads.days: 50,
    workloads.prices: 50,
    workloads.credit: 10,
    workloads.bids: 160,
    workloads.auctions: 14,
    workloads.orders: 100,
    workloads.clients: 80,
    workloads.offers: 20,
    workloads.holders: 500,
    workloads.coupons: 60,
    workloads.series: 120,
    workloads.trades: 50,
    workloads.market_trades: 50,
    workloads.rate_changes: 10,
    workloads.calls: 50,
    workloads.commodity: 16,
    workloads.onboarding: 30,
    workloads.evidence: 150,
    workloads.market: 25,
    ledger_state.parties: 160,
    ledger_state.participants: 400,
    ledger_state.named_payers: 100,
    ledger_state.payers: 120,
    ledger_state.registrations: 120,
    ledger_state.accounts: 80,
    ledger_state.balances: 1_500,
    ledger_state.definitions: 100,
    ledger_state.queued_payments: 100,
    ledger_state.settled_payments: 120,
    ledger_state.next_day_trades: 40,
    ledger_state.open_trades: 70,
    ledger_state.freezes: 100,
    ledger_state.frozen_accounts: 150,
    ledger_state.references: 100,
    ledger_state.fixings: 4,
    ledger_state.holidays: 100,
    contracts.counted_rows: 25,
    contracts.cleared_orders: 60,
    networks.restarts: 10,
    networks.isolations: 8,
    networks.view_changes: 6,
    networks.stalls: 5,
    networks.validators: 6,
    ledger_state.reported_payers: 50,
    networks.priced_validators: 4,
}

ROWS: Final = {make.__name__.replace("_", "-"): (make, n) for make, n in _SIZES.items()}
"""Each row's function and its N, by name. 10 N units take about 2 s of CPU."""

SUPERLINEAR: Final = frozenset({"validators", "priced-validators"})
"""The rows to which the goal doesn't apply."""

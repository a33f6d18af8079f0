"""Mutants of the ledger that harm an owner, or get a limit wrong, while all balances still add up.

Run them with ``python -m chainsim mutants --module tests.mutants.ledger``.
"""

from __future__ import annotations

from msgspec.structs import replace

from nodes.ledger.compliance import claims, limits
from nodes.ledger.context import TxContext
from nodes.ledger.issuance import auction_outcome
from nodes.ledger.servicing import redemption
from nodes.ledger.settlement import dvp, payments, restraint
from tests.mutants import MONEY
from tests.mutants.edits import Row, dropped_guard, table

_ROWS: tuple[Row, ...] = (
    ("a bank accepts its own DvP", "consent", (dropped_guard(dvp, "accept", "E_ROLE"),)),
    (
        "a transfer's sender need not own the account",
        "consent",
        (dropped_guard(payments, "transfer", "E_ROLE"),),
    ),
    (
        "frozen securities are redeemed as free cash",
        "restraints",
        ((redemption, "_redeem_one", "rest, net(held.frozen)", "rest, 0"),),
    ),
    (
        "auction winners pay no accrued interest",
        "auctions",
        ((auction_outcome, "settle", "clean_e4 + accrued_e4", "clean_e4"),),
    ),
    (
        "an approval is not used up",
        "eligibility",
        ((claims, "consume_approval", "ctx.put(", "("),),
    ),
    (
        "lifting the freeze of an account is not recorded",
        "no-wrongful-refusal",
        ((restraint, "_lift", "ctx.put(", "("),),
    ),
    (
        "the limit on holdings abroad also refuses buyers at home",
        "no-wrongful-refusal",
        ((limits, "check_limits", "buyer.country != tally.home", "True"),),
    ),
    (
        "an investor's share omits what it holds already",
        "eligibility",
        ((limits, "check_limits", "rules.max_share_e4, held,", "rules.max_share_e4, 0,"),),
    ),
    (
        "a full series admits one more investor",
        "eligibility",
        ((limits, "_is_full", "tally.investors >= limit", "tally.investors > limit"),),
    ),
    (
        "a move between an investor's own accounts begins a holding period",
        "registers",
        ((TxContext, "_count", "if giver == taker:", "if source == target:"),),
    ),
)

FIRST = 601
"""The first mutant number of this table."""

MUTANTS = {number: replace(it, base=MONEY) for number, it in table(FIRST, _ROWS).items()}

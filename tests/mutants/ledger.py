"""Mutants of the ledger that harm an owner, or break a limit or a halt, while all balances add up.

Run them with ``python -m tools.campaigns --module tests.mutants.ledger``.
"""

from msgspec.structs import replace

from nodes.ledger.compliance import claims, conditions, limits
from nodes.ledger.context import TxContext
from nodes.ledger.issuance import auction_outcome, commodity, series
from nodes.ledger.servicing import redemption
from nodes.ledger.settlement import dvp, payments, restraint
from tests.mutants import MONEY
from tests.mutants.edits import Row, dropped_guard, table

_SHORTFALL = "Refused(E_BACKING, details.SHORTFALL"
_ONLY_NEW_DEALS = "ctx.balance(source.id, asset).reserved or check_not_halted(ctx, asset)"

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
        ((redemption, "redeem_units", "rest, net(frozen)", "rest, 0"),),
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
        ((restraint, "_lift_blanket_freeze", "ctx.put(", "("),),
    ),
    (
        "the limit on holdings abroad also refuses buyers at home",
        "no-wrongful-refusal",
        ((limits, "check_holder_limits", "buyer.country != tally.home", "True"),),
    ),
    (
        "an investor's share omits what it holds already",
        "eligibility",
        ((limits, "check_holder_limits", "rules.max_share_e4, held,", "rules.max_share_e4, 0,"),),
    ),
    (
        "a full series admits one more investor",
        "eligibility",
        ((limits, "_is_at_investor_limit", "tally.investors >= limit", "tally.investors > limit"),),
    ),
    (
        "a move between an investor's own accounts begins a holding period",
        "registers",
        ((TxContext, "_count", "if giver == taker:", "if source == target:"),),
    ),
    (
        "a mint goes beyond the stock that the vault reported",
        "securities",
        ((series, "check_backing", f"raise {_SHORTFALL}", f"return {_SHORTFALL}"),),
    ),
    (
        "an empty vault serves a redemption",
        "securities",
        ((commodity, "redeem", "> attestation.fine_units", "> attestation.fine_units > 0"),),
    ),
    (
        "a trade that was accepted before a halt settles during it",
        "restraints",
        ((conditions, "check_transfer_rules", "check_not_halted(ctx, asset)", _ONLY_NEW_DEALS),),
    ),
    (
        "a redemption ignores the halt that stops it",
        "restraints",
        ((commodity, "redeem", "check_redeemable(ctx, series.id)", "pass"),),
    ),
)

FIRST = 601
"""The first mutant number of this table."""

MUTANTS = {number: replace(it, base=MONEY) for number, it in table(FIRST, _ROWS).items()}

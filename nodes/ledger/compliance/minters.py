"""MINTER_AUTHORISE and MINTER_REVOKE: who besides the central bank may issue a cash token.

A token is one of the chain's currencies. A party that is authorised for any token may send the
transaction types that roles.csv lists for ``minter``; ``check_may_mint`` then limits it to its own
tokens.

Each transaction type is a ``Body`` with a handler below it. ``Body`` documents the upper-case class
attributes, which classify a type and word it for reports.
"""

from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import BARRED, MINTER
from nodes.ledger.values import details
from nodes.ledger.values.bodies import Body, Money, Name, Restraint
from nodes.ledger.values.codes import E_CAP, E_ROLE, E_STATE, E_TERMS, Refused
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, Minter

__all__ = ["MinterAuthorise", "MinterRevoke"]


class MinterAuthorise(Body, frozen=True, kw_only=True, tag="MINTER_AUTHORISE"):
    """Lets an exchange or dealer mint and burn a cash token, or changes its limit."""

    DEAL = None
    LINE = "authorise {party} to mint up to a supply of {limit}"
    SINCE = RuleSet.minters.since
    TRAITS = ("operator", "empowers")
    NOUN = RESTRAINT = None

    party: Name
    limit: Money
    """The token, and the total supply up to which the party may mint it."""


def authorise(ctx: TxContext, body: MinterAuthorise) -> None:
    """MINTER_AUTHORISE: let an exchange or dealer mint a token up to a total supply."""
    party = ctx.party(body.party)
    if party is None or party.role not in (EXCHANGE, "dealer"):
        raise Refused(E_ROLE, f"{body.party} is no exchange or dealer")
    if body.limit.asset not in ctx.genesis.currencies:
        raise Refused(E_TERMS, f"{body.limit.asset} is not a currency of this chain")
    _store(ctx, party.id, mint_limits_of(ctx, party.id) | {body.limit.asset: body.limit.amount})


class MinterRevoke(Body, frozen=True, kw_only=True, tag="MINTER_REVOKE"):
    """Ends a party's authority over a cash token. Tokens in circulation stay valid."""

    DEAL = None
    LINE = "revoke the authority of {party} to mint {currency}"
    SINCE = RuleSet.minters.since
    TRAITS = ("operator", "ruling")
    NOUN = "minting ban"
    RESTRAINT = Restraint("minting", (E_ROLE,), lifted_by="MINTER_AUTHORISE")
    EVENT = "revoked minting right"

    party: Name
    currency: Name


def revoke(ctx: TxContext, body: MinterRevoke) -> None:
    """MINTER_REVOKE: end a party's authority over one token."""
    limits = mint_limits_of(ctx, body.party)
    if limits.pop(body.currency, None) is None:
        raise Refused(E_STATE, f"{body.party} is no issuer of {body.currency}")
    _store(ctx, body.party, limits)


def mint_limits_of(ctx: TxContext, party: str) -> dict[str, int]:
    """The tokens that ``party`` may mint, each with its limit on total supply."""
    minter = ctx.get((MINTER, party))
    return {} if minter is None else dict(minter.limits)


def _store(ctx: TxContext, party: str, limits: dict[str, int]) -> None:
    ctx.put((MINTER, party), Minter(tuple(sorted(limits.items()))) if limits else None)


def check_may_mint(ctx: TxContext, token: str, minted: int) -> None:
    """Refuse unless the sender may mint ``minted`` more of ``token``; pass 0 to check a burn."""
    if ctx.sender.role == CENTRAL_BANK:  # the central bank needs no authorisation
        return
    limit = mint_limits_of(ctx, ctx.sender.id).get(token)
    if limit is None or ctx.get((BARRED, ctx.sender.id)) is not None:
        raise Refused(E_ROLE, f"{ctx.sender.id} may not issue {token}")
    if minted and ctx.outstanding(token) + minted > limit:
        raise Refused(E_CAP, details.MINTER_LIMIT.text(limit, asset=token, name=ctx.sender.id))

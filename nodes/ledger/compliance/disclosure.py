"""Decides whether a refusal may state a figure that comes from somebody's holdings.

The sender gets the detail of its refusal, so the detail follows the rule for queries: a party may
read the accounts that it owns or keeps for customers, and a validator may read all. Before rules
version 12, every detail states its figure.
"""

from nodes.ledger.context import TxContext
from nodes.ledger.governance.validators import is_member


def may_tell_all(ctx: TxContext) -> bool:
    """Whether a refusal may state a figure about any account."""
    # The ledger's own actions have no sender, and nobody gets their refusals.
    if not ctx.has_sender or not ctx.rules.private_refusals:
        return True
    return is_member(ctx, ctx.sender.id)


def may_tell_account(ctx: TxContext, id_: str) -> bool:
    """Whether a refusal may state a balance of this account."""
    account = ctx.account(id_)
    if account is None or may_tell_all(ctx):
        return True
    return ctx.sender.id in (account.owner, account.custodian)


def may_tell_owner(ctx: TxContext, owner: str) -> bool:
    """Whether a refusal may state a figure that covers all accounts of ``owner``."""
    if may_tell_all(ctx):
        return True
    return all(may_tell_account(ctx, id_) for id_ in ctx.group("accounts", owner))

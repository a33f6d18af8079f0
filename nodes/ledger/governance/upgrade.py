"""RULES_UPGRADE: a quorum of validators puts a later version of the rules in force."""

from typing import Annotated

import msgspec

from consensus.crypto import is_weak_key
from nodes.ledger import queue_shares
from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import CONFIGURATION, RULES_VERSION
from nodes.ledger.values.bodies import Body
from nodes.ledger.values.codes import E_KEY, Refused
from nodes.ledger.versions import LATEST_RULES, RULES_V2

__all__ = ["RulesUpgrade"]


class RulesUpgrade(Body, frozen=True, kw_only=True, tag="RULES_UPGRADE"):
    """Puts a later version of the ledger's rules in force; a quorum of validators signs."""

    DEAL = None
    LINE = "upgrade the ledger's rules to version {version}"
    TRAITS = ("operator", "ruling")
    NOUN = "rule upgrade"
    RESTRAINT = None

    version: Annotated[int, msgspec.Meta(ge=RULES_V2, le=LATEST_RULES)]

    def rules_needed(self) -> int:
        return self.version


def upgrade(ctx: TxContext, body: RulesUpgrade) -> None:
    """RULES_UPGRADE: switch to a later rules version, from the next transaction on."""
    version = max(ctx.rules_version, body.version)
    if RuleSet(version).strong_keys:
        _check_voting_keys(ctx)
    # From here on the ledger counts each custodian's share of the payment queue, so the payments
    # that are waiting already must be counted once.
    if RuleSet(version).queue_shares and not ctx.rules.queue_shares:
        queue_shares.init_queue_shares(ctx)
    ctx.put(RULES_VERSION, version)
    ctx.note("version", version)


def _check_voting_keys(ctx: TxContext) -> None:
    """Refuse while anybody can sign for a present or scheduled validator. Consensus verifies votes
    without asking the ledger's rules, so they can't make such votes invalid."""
    current = ctx.existing(CONFIGURATION)
    for member in (*current.members, *(current.scheduled or current).members):
        if is_weak_key(member.public_key):
            remedy = "first give it a new key, or remove it"
            raise Refused(E_KEY, f"anybody can sign for validator {member.id}: {remedy}")

"""NOOP: a request that is ordered and answered, for runs that test only consensus."""

from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.bodies import Body

__all__ = ["Noop"]


class Noop(Body, frozen=True, kw_only=True, tag="NOOP"):
    """Changes nothing, except that it uses up one of the sender's request numbers."""

    DEAL = None
    LINE = "use up a request number"
    SINCE = RuleSet.noop.since
    TRAITS = ("routine", "neutral")
    NOUN = RESTRAINT = None


def accept(ctx: TxContext, body: Noop) -> None:
    """NOOP: always succeeds. The reply table records its height and its index in the block."""

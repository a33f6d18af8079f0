"""SERIES_HALT and SERIES_RESUME: two authorities together suspend or resume one series (security).

As in the token standards CMTAT and T-REX, a halt stops the series from being issued and from
changing its owner by agreement, even if the deal was made earlier. These get E_HALTED:

- transfers: TRANSFER to another owner;
- trades: DVP_PROPOSE, DVP_ACCEPT, DVP_MATCH and DVP_SETTLE. A matched trade waits;
- issues and allotments: COMMODITY_MINT, AUCTION_OPEN, every bid, AUCTION_ALLOT and AUCTION_SETTLE;
- sales and buy-backs: OFFER_OPEN, SUBSCRIBE, TENDER, and an OFFER_SETTLE that could fill an order.

Everything else goes on: coupons, repayment, redemption from the vault, transfers between the
accounts of one owner, seizures, pledges, and the closing, cancelling and refunding of deals.
Deadlines keep running, so a trade may expire and release what it had reserved.

From rules version 12, the halt of a commodity can also stop COMMODITY_REDEEM, so that the quickest
holders don't empty a vault that is short. A second halt can add or lift that stop, while trading
stays halted. No halt stops the repayment of debt, because that would be the issuer's default.

The state has the entry ``(HALTED, series)`` during a halt. Both receipts name the series.
"""

from typing import Literal

import msgspec

from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import HALTED
from nodes.ledger.values import details
from nodes.ledger.values.bodies import Body, Name, Restraint
from nodes.ledger.values.codes import E_HALTED, E_STATE, E_TERMS, Refused
from nodes.ledger.values.records import Halt

__all__ = ["SeriesHalt", "SeriesResume"]


class SeriesHalt(Body, frozen=True, kw_only=True, tag="SERIES_HALT"):
    """Stops the transfers, trades, issues, allotments and buy-backs of one series."""

    # These constants describe the type to planners and reports; ``Body`` explains each of them.
    DEAL = None
    LINE = "halt {series}[ (redemptions: {redemptions})]"
    SINCE = RuleSet.halts.since
    TRAITS = ("operator", "ruling")
    NOUN = "halt"
    RESTRAINT = Restraint("series", (E_HALTED,), lifted_by="SERIES_RESUME")

    series: Name
    redemptions: Literal["stop", "allow"] | msgspec.UnsetType = msgspec.UNSET
    """From rules version 12: whether holders of a commodity may still redeem it from the vault.
    During a halt, this changes that halt. Left out: a new halt allows redemptions."""

    def rules_needed(self) -> int:
        return self.SINCE if self.redemptions is msgspec.UNSET else RuleSet.redemption_stops.since


def halt(ctx: TxContext, body: SeriesHalt) -> None:
    """SERIES_HALT: E_TERMS for an unknown series, or for a stop of a debt's redemptions. E_STATE if
    the series is halted already, unless ``redemptions`` changes that halt."""
    series = ctx.series(body.series)
    if series is None:
        raise Refused(E_TERMS, f"no series {body.series}")
    stops = body.redemptions == "stop"
    if stops and not series.metal:
        raise Refused(E_TERMS, f"{body.series} is debt, whose repayment no halt stops")
    before = ctx.get((HALTED, body.series))
    if before and (body.redemptions is msgspec.UNSET or stops == bool(before.stops_redemptions)):
        raise Refused(E_STATE, f"{body.series} is halted already")
    signers = (ctx.sender.id, *(party.id for party in ctx.cosigners))
    ctx.put((HALTED, body.series), Halt(by=signers, stops_redemptions=stops or msgspec.UNSET))
    ctx.note("series", body.series)


class SeriesResume(Body, frozen=True, kw_only=True, tag="SERIES_RESUME"):
    """Ends the halt of a series."""

    DEAL = None
    LINE = "resume business in {series}"
    SINCE = RuleSet.halts.since
    TRAITS = ("operator", "ruling")
    NOUN = RESTRAINT = None
    EVENT = "lifted halt"

    series: Name


def resume(ctx: TxContext, body: SeriesResume) -> None:
    """SERIES_RESUME: E_STATE unless the series is halted. Any two authorities can end a halt."""
    if ctx.get((HALTED, body.series)) is None:
        raise Refused(E_STATE, f"{body.series} is not halted")
    ctx.put((HALTED, body.series), None)
    ctx.note("series", body.series)


def check_not_halted(ctx: TxContext, asset: str) -> None:
    """Raise E_HALTED if ``asset`` is a series that is halted."""
    if ctx.get((HALTED, asset)) is not None:
        raise Refused(E_HALTED, details.HALTED.text(asset=asset))


def check_redeemable(ctx: TxContext, series: str) -> None:
    """Raise E_HALTED if a halt of ``series`` stops its redemptions."""
    in_force = ctx.get((HALTED, series))
    if in_force and in_force.stops_redemptions:
        raise Refused(E_HALTED, details.REDEMPTIONS_HALTED.text(asset=series))

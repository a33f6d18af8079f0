"""Derives the facts behind the opening of a run's summary."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.fork import ForkAccount, account_of
from chainsim.report.wording.network.permissions import stranded
from chainsim.report.wording.outcome.alarms import alarms, holdings
from chainsim.report.wording.outcome.recovery import Recovery, recovery_of
from chainsim.report.wording.outcome.steps import common_cause
from chainsim.report.wording.settlements.setbacks import named_setbacks
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.highlights import Highlights, OrderFate, VerbBusiness
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.summary import RunSummary


class Story(msgspec.Struct, frozen=True, kw_only=True):
    """The facts of a run's opening. Parties have their display names, texts are clauses, and the
    size doesn't grow with that of the run."""

    outcome: Outcome
    alarms: tuple[str, ...]
    """The broken rules, and an early end of the run."""
    is_cut_short: bool
    """Whether the run was interrupted or the simulator failed, so that more could still settle."""
    money: Settlements
    """The totals, impacts and setbacks, without the lists of parties and rows."""
    holdings: str
    """The state of the holdings if a safety rule was broken; otherwise empty."""
    late_bidders: tuple[str, ...]
    recovery: Recovery
    order_fates: tuple[OrderFate, ...]
    fork: ForkAccount | None
    verb_business: tuple[VerbBusiness, ...]
    cause_of_steps: str
    """The absence to which all failed steps go back, if there is one."""
    stranded: tuple[str, ...]
    """The holdings that lost licences left stranded."""

    @property
    def is_in_doubt(self) -> bool:
        """Whether a fork, a broken rule of safety or an early end puts every amount in doubt."""
        return bool(self.fork) or self.is_cut_short or "safety" in self.outcome.violated


def story_of(summary: RunSummary, names: Names) -> Story:
    """The story of a fresh or stored run; ``summarise`` makes a summary of a ``RunResult``."""
    outcome = outcome_of(summary)
    late_bids = (bid for sale in summary.settlement.auctions for bid in sale.late_bids or ())
    # While a fork lasts, its account says whose holdings are in doubt.
    is_split = summary.fork and summary.fork.ledgers > 1
    doubts_holdings = summary.has_assets and "safety" in outcome.violated and not is_split
    return Story(
        outcome=outcome,
        alarms=tuple(alarms(summary, outcome, names)),
        is_cut_short=summary.is_cut_short,
        money=_named_money(summary, names),
        holdings=holdings(summary) if doubts_holdings else "",
        late_bidders=tuple(dict.fromkeys(names.party(bid.bidder) for bid in late_bids)),
        recovery=recovery_of(summary, outcome),
        order_fates=summary.order_fates,
        fork=fork_account(summary, names),
        verb_business=(summary.highlights or Highlights()).verb_business or (),
        cause_of_steps=common_cause(summary, names),
        stranded=tuple(stranded(summary, names)),
    )


def _named_money(summary: RunSummary, names: Names) -> Settlements:
    money = summary.money
    if money.setbacks is msgspec.UNSET and money.count("late_anyway"):
        # Older releases counted these rows towards the extension that the faults needed.
        money = replace(money, extension=msgspec.UNSET)
    breaches = tuple(total for total in money.details.totals if total.outcome in BREACHES)
    escapes = []
    for escape in money.escapes or ():
        buyers = tuple(map(names.party, escape.buyers or ())) or msgspec.UNSET
        escapes.append(replace(escape, order=names.in_order(escape.order), buyers=buyers))
    return replace(
        money,
        payers=(),
        payees=(),
        liquidity=(),
        details=replace(money.details, totals=breaches, worst=(), longest_delays=()),
        setbacks=tuple(named_setbacks(summary, names)),
        escapes=tuple(escapes) or msgspec.UNSET,
        credit=msgspec.UNSET,
    )


def fork_account(summary: RunSummary, names: Names) -> ForkAccount | None:
    """The account of a run's fork; None if it has none."""
    if not summary.fork:
        return None
    cheats = summary.highlights.culprits if summary.highlights else ()
    clock, has_assets = summary.clock, summary.has_assets
    return account_of(summary.fork, clock, cheats, has_assets=has_assets, name=names.party)

"""Collects a run's ``Story``: the facts from which the first sentences of its summary are written.

The other modules here choose and write those sentences. For example, from the run's outages
and its failed settlements they tell that the network was down and which payments failed.
"""

import msgspec
from msgspec.structs import replace

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.fork import ForkAccount, describe_fork
from chainsim.report.wording.network.permissions import stranded_clauses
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
    """The facts for a summary's opening. Parties have their display names, texts are clauses
    without a capital or a full stop, and the size doesn't grow with that of the run."""

    outcome: Outcome
    alarms: tuple[str, ...]
    """Clauses on the failed checks, and on an early end of the run."""
    is_cut_short: bool
    """Whether the run was interrupted or the simulator failed, so that more could still settle."""
    money: Settlements
    """The totals of settlements, and the groups of failed or late ones; no individual payments."""
    holdings: str
    """A clause such as "ownership is uncertain", if a safety check failed; otherwise empty."""
    late_bidders: tuple[str, ...]
    """The parties whose bids came too late for an auction."""
    recovery: Recovery
    """The outages of the run."""
    order_fates: tuple[OrderFate, ...]
    """An *escape* is value that moved because a fault delayed an authority's order, such as a
    freeze. For each of ``money.escapes``, this says what became of that order."""
    fork: ForkAccount | None
    """The texts on the run's fork, if it has one."""
    verb_business: tuple[VerbBusiness, ...]
    """The settlements that exist only because of a scripted action (a *verb*, such as ``pay``)."""
    cause_of_steps: str
    """If one party's outage made all the failed scripted actions fail, a clause that says so."""
    stranded: tuple[str, ...]
    """Clauses on the holdings that are left at custodians without a licence."""

    @property
    def is_in_doubt(self) -> bool:
        """Whether a fork, a broken rule of safety or an early end puts every amount in doubt."""
        return bool(self.fork) or self.is_cut_short or "safety" in self.outcome.violated


def story_of(summary: RunSummary, names: Names) -> Story:
    """Returns the story of a run. For a ``RunResult``, call ``summarise`` first."""
    outcome = outcome_of(summary)
    late_bids = (bid for sale in summary.settlement.auctions for bid in sale.late_bids or ())
    # While a fork lasts, the text on the fork says whose holdings are in doubt.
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
        stranded=tuple(stranded_clauses(summary, names)),
    )


def _named_money(summary: RunSummary, names: Names) -> Settlements:
    """Returns the run's settlements with display names in place of ids. The long lists that no
    sentence uses are emptied, to keep the story small."""
    money = summary.money
    if money.setbacks is msgspec.UNSET and money.count("late_anyway"):
        # This summary is from an older release. Its ``extension`` (how much longer the business day
        # would have had to be) also counts settlements that are late without the faults, so drop
        # it.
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
    """Returns the texts that describe a run's fork; None if it has none."""
    if not summary.fork:
        return None
    cheats = summary.highlights.culprits if summary.highlights else ()
    clock, has_assets = summary.clock, summary.has_assets
    return describe_fork(summary.fork, clock, cheats, has_assets=has_assets, name=names.party)

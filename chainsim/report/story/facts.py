"""Derives the facts of a run's story from its summary."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
from msgspec.structs import replace

from chainsim.report.story.alarms import alarms, caveats, doubts_record, holdings
from chainsim.report.story.attacks import delay, missing_attacks
from chainsim.report.story.business import extended_sales, reversals, settled
from chainsim.report.story.divergences import disputed_checkpoints, divergence_clauses
from chainsim.report.story.faults import fault_clauses, moment, sole_absence, unreliable_links
from chainsim.report.story.network import aftermath, defences
from chainsim.report.story.parties import PartyTable, party_tables
from chainsim.report.story.permissions import stranded
from chainsim.report.story.recovery import Recovery, interruptions, recovery_of
from chainsim.report.story.setbacks import named_setbacks
from chainsim.report.story.sites import (
    cut_off_by,
    entry_failures,
    moves,
    spared_standbys,
    unserved,
)
from chainsim.report.story.steps import common_cause
from chainsim.report.wording import credit as credit_wording
from chainsim.report.wording import money as wording
from chainsim.report.wording.fork import ForkAccount, account_of
from chainsim.report.wording.names import Names, party_names
from chainsim.report.wording.verdict import coming_stop
from chainsim.results.figures.money.loss_attribution import plain_cause
from chainsim.results.judging.outcome import Outcome, outcome_of
from chainsim.results.values.changes import Cause, joint
from chainsim.results.values.highlights import (
    HeldBack,
    Highlights,
    OrderFate,
    VerbBusiness,
)
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.money.totals import Settlements, Usage
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.moments import Clock
from consensus.types import Quorum
from scenarios.schema import Scenario


class Story(msgspec.Struct, frozen=True, kw_only=True):
    """The facts of a run's first screen. Parties have their display names, texts are clauses, and
    the size doesn't grow with that of the run."""

    outcome: Outcome
    clock: Clock = Clock()
    """It has no dates in the stories that releases up to 0.10.0 stored."""
    alarms: tuple[str, ...]
    """The broken rules and missed expectations, and an early end of the run."""
    is_cut_short: bool
    """Whether the run was interrupted or the simulator failed, so that more could still settle."""
    business: tuple[str, ...]
    reversals: tuple[str, ...]
    """The steps that the ledger refused only without the faults."""
    faults: tuple[str, ...]
    """The faults that had an effect, and any divergences, in the order of their times."""
    links: str
    defences: tuple[str, ...]
    aftermath: tuple[str, ...]
    has_planned_faults: bool
    money: Settlements
    """The totals, impacts and setbacks, without the lists of parties and rows."""
    delayed: str
    """The delayed settlements, for a summary that doesn't have the value held up."""
    holdings: str
    """The state of the holdings if a safety rule was broken; otherwise empty."""
    late_bidders: tuple[str, ...]
    parties: tuple[PartyTable, ...]
    changed: str
    """The changed final balances, with any party that lost most; empty if there are none."""
    cause_of_change: Cause | None
    """The cause of the changed balances, if they share one."""
    recovery: Recovery
    caveats: tuple[str, ...]
    held_back: HeldBack | None = None
    order_fates: tuple[OrderFate, ...] = ()
    credit: tuple[str, ...] = ()
    moves: tuple[str, ...] = ()
    """The moves to standby sites."""
    entry_failures: tuple[str, ...] = ()
    """The parties that their entry nodes kept from a working network."""
    fork: ForkAccount | None = None
    cut_off_by: str = ""
    """The cause of the longest outage, if no party could reach the ledger in it."""
    set_quorum: Quorum | None = None
    """The scenario's ``consensus.quorum``, which may be why a tolerable fault stopped service."""
    stopped_at: str = ""
    """The start of the longest outage."""
    hint: str = ""
    """Advice on a setting whose default may flatter the result."""
    coming_stop: str = ""
    """The warning that divergences will stop a chain that still ran at the end."""
    unserved: tuple[str, ...] = ()
    """The parties whose business waited for long while the network served the others."""
    verb_business: tuple[VerbBusiness, ...] = ()
    absences: dict[str, str] = {}
    """By name: the clause on a party's absence, if that was the run's only fault."""
    cause_of_steps: str = ""
    """The absence to which all failed steps go back, if there is one."""
    stranded: tuple[str, ...] = ()
    """The holdings that lost licences left stranded."""
    # No sentence uses these any longer, but the journals of releases up to 0.14.0 have them.
    rulings: tuple[str, ...] = ()
    has_faulty_leader: bool = False
    held_up: tuple[str, ...] = ()
    need: Usage | None = None
    early_refusals: tuple[tuple[str, str], ...] = ()


def story_of(
    summary: RunSummary,
    scenario: Scenario | None = None,
    *,
    parties: Mapping[str, str] | None = None,
) -> Story:
    """The story of a fresh or stored run; ``summarise`` makes a summary of a ``RunResult``. Without
    the ``scenario`` or the names of its ``parties``, only validators have names."""
    names = Names(summary, party_names(summary, scenario) if scenario else parties)
    outcome, money = outcome_of(summary), summary.money
    longest = max(interruptions(summary), key=lambda outage: outage.length_us, default=None)
    setbacks = tuple(named_setbacks(summary, names))
    late_bids = (bid for sale in summary.settlement.auctions for bid in sale.late_bids or ())
    if money.setbacks is msgspec.UNSET and money.count("late_anyway"):
        # Older releases counted these rows towards the extension that the faults needed.
        money = replace(money, extension=msgspec.UNSET)
    breaches = tuple(total for total in money.details.totals if total.outcome in BREACHES)
    details = replace(money.details, totals=breaches, worst=(), longest_delays=())
    # While a fork lasts, its account says whose holdings are in doubt.
    is_split = summary.fork and summary.fork.ledgers > 1
    doubts_holdings = summary.has_assets and "safety" in outcome.violated and not is_split
    events = [*fault_clauses(summary, names, scenario), *divergence_clauses(summary, names)]
    events.sort(key=lambda event: event[0])
    escapes = (replace(each, order=names.in_order(each.order)) for each in money.escapes or ())
    highlights = summary.highlights or Highlights()
    return Story(
        outcome=outcome,
        clock=summary.clock,
        alarms=tuple(alarms(summary, outcome, names)),
        is_cut_short=summary.is_cut_short,
        business=tuple(settled(summary, is_doubtful=doubts_record(summary, outcome))),
        stranded=tuple(stranded(summary, names)),
        reversals=tuple(reversals(summary)),
        faults=tuple(clause for _, clause in events),
        links=unreliable_links(scenario),
        defences=(
            *missing_attacks(summary, names),
            *defences(summary, outcome, names),
        ),
        aftermath=(
            *disputed_checkpoints(longest, names),
            delay(summary, outcome),
            *extended_sales(summary),
            *aftermath(summary, outcome, names),
        ),
        has_planned_faults=bool(summary.faults),
        money=replace(
            money,
            payers=(),
            payees=(),
            liquidity=(),
            details=details,
            setbacks=setbacks,
            escapes=tuple(escapes) or msgspec.UNSET,
            credit=msgspec.UNSET,
        ),
        delayed=wording.delayed(money),
        holdings=holdings(summary) if doubts_holdings else "",
        late_bidders=tuple(dict.fromkeys(names.party(bid.bidder) for bid in late_bids)),
        parties=tuple(party_tables(money, names)),
        changed=_changed(summary, names),
        cause_of_change=_cause_of_change(summary, names),
        held_back=_held_back(summary, names),
        order_fates=summary.order_fates,
        recovery=recovery_of(summary, outcome),
        credit=tuple(credit_wording.story(money, names.party)),
        moves=tuple(moves(summary, names)),
        entry_failures=tuple(entry_failures(summary, names)),
        unserved=tuple(unserved(summary, names)),
        cut_off_by=cut_off_by(longest, names) if longest else "",
        set_quorum=scenario.consensus.quorum if scenario else None,
        stopped_at=moment(summary, longest.from_us) if longest else "",
        verb_business=highlights.verb_business or (),
        absences=sole_absence(summary, names),
        cause_of_steps=common_cause(summary, names),
        caveats=tuple(caveats(summary, outcome)),
        fork=_fork(summary, names),
        hint=spared_standbys(summary, scenario),
        coming_stop=next((phrase.text for phrase in coming_stop(summary)), ""),
    )


def _fork(summary: RunSummary, names: Names) -> ForkAccount | None:
    if not summary.fork:
        return None
    cheats = summary.highlights.culprits if summary.highlights else ()
    clock, has_assets = summary.clock, summary.has_assets
    return account_of(summary.fork, clock, cheats, has_assets=has_assets, name=names.party)


def _cause_of_change(summary: RunSummary, names: Names) -> Cause | None:
    if not summary.money.is_compared:  # up to release 0.5.0, an absence could pass for a race
        return None
    balances = summary.changes.balances if summary.changes else ()
    recorded = [cause for balance in balances for cause in balance.causes]
    causes = [plain_cause(cause) for cause in recorded or summary.money.causes]
    if len({cause and cause.kind for cause in causes}) != 1 or not (cause := joint(causes)):
        return None
    return names.in_cause(cause)


def _held_back(summary: RunSummary, names: Names) -> HeldBack | None:
    if not summary.highlights or not (step := summary.highlights.held_back):
        return None
    censored_party = names.party(step.censored_party)
    return replace(step, party=names.party(step.party), censored_party=censored_party)


def _changed(summary: RunSummary, names: Names) -> str:
    if not (changes := summary.changes):
        return ""
    costs = tuple(replace(cost, party=names.party(cost.party)) for cost in changes.costs)
    # A party whose own transfer settles only with the faults holds less, but has lost nothing.
    is_loss = summary.money.has_harm_by_faults or not summary.money.count("extra")
    return wording.changed(replace(changes, costs=costs), with_party=is_loss, with_parts=True)

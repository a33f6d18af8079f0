"""Builds the labelled rows of a run's short summary: unexpected results, figures and warnings.

The summary begins with an *opening* of one or two sentences and a timeline; these rows come next. A
*concern* is a reason to warn about a run, and an *order* is an authority's command, such as a
freeze. A *step* is one action that the scenario plans, such as a payment. The option ``--fault``
adds a fault to a scenario, and may make the run longer. A *probe* is an empty transaction that only
tests the network.

This module, ``validator_rows`` and ``settings_rows`` make rows with these labels:

- ``load``: The rate served, the latency and any limit of the first steady load, and of any other
  that falls behind.
- ``blocks``: How many blocks, transactions and view changes there were, and how many transactions
  were daily routine. Probes are not counted.
- ``finality``: The times to finality.
- ``settled``, ``delayed``, ``late``, ``failed``, ``open``: The value of the settlements with each
  outcome.
- ``CONTRACT``: Under each contract's name, its figures at the end; ``-`` if one has no value.
- ``net``: Who gained and who lost most through the faults.
- ``cause``: Why settlements failed or were late.
- ``escaped``, ``extra``: What settled only because of the faults: despite an order, or in all.
- ``stranded``: The customers' holdings at an exchange whose licence is suspended or revoked.
- ``shortfall``: How much a vault lacked, and when.
- ``value``: The tokens' market value exceeded the cap: when, how often, its peak, end and causes.
- ``limit``: Which limits on holders are exceeded at the end, and the first refusal at each.
- ``credit``, ``overnight``: What banks borrowed from the central bank, and did not repay that day.
- ``auction``: How many of an auction's figures equal the published ones.
- ``refused``: How many steps or transactions the ledger refused.
- ``no quorum``, ``no leader``, ``stalled``: The main cause of the longest outage.
- ``new epoch``: Which change stopped service, by giving the lead to a validator that was out.
- ``leaders``: Which validators may lead, if ``consensus.leaders`` is set.
- ``before``, ``across``, ``after``: The waits and stops around each change of the settings. A wait
  that spans the change counts on neither side.
- ``settings``: Which accepted change never took effect.
- ``time-out``: By how much a doubled time-out prolonged an outage.
- ``no service``, ``waited``: Which parties lost time while the network served others.
- ``validators``, ``observers``: Which nodes were admitted or removed, or did not end in good
  order.
- ``faulty``: How many validators cheated or lost their votes, and how many are tolerated.
- ``evidence``: Against whom there is signed proof.
- ``censored``: Whether the ledger accepted the censored requests in the end.
- ``diverged``: Which validator miscalculated, and whether it noticed.
- ``untested``: Which faults had no effect or, on real nodes, met no request.
- ``not planned``: Which payments fell due in the time that ``--fault`` added.
- ``warning``, ``note``: Any other concern or remark.
"""

from collections.abc import Container, Iterator, Sequence
from functools import partial
from typing import Final, Literal, NamedTuple

from msgspec import UNSET

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import format_moment
from chainsim.report.wording.network.fork import side
from chainsim.report.wording.network.load_stages import staged_load_text
from chainsim.report.wording.network.permissions import holdings
from chainsim.report.wording.network.steady_load import brief_load_text, load_text
from chainsim.report.wording.outcome.above_cap import above_cap_clause
from chainsim.report.wording.outcome.concerns import UNTESTED, business_wait
from chainsim.report.wording.outcome.harms import with_branch_prefix
from chainsim.report.wording.outcome.remarks import (
    losses,
    remarks,
)
from chainsim.report.wording.outcome.shortfalls import shortfall_clauses
from chainsim.report.wording.outcome.steps import failed_steps
from chainsim.report.wording.outcome.verdict import open_request_warnings
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.changes import gains_phrase
from chainsim.report.wording.story.opening import warnings
from chainsim.report.wording.story.setback_groups import MIN_DELAY_US
from chainsim.report.wording.summary import validator_rows
from chainsim.report.wording.summary.check_tables import FAILS, MISSED
from chainsim.report.wording.summary.figure_texts import (
    GAP,
    blocks_text,
    finality_text,
    refusal_counts_text,
    settlement_counts_text,
)
from chainsim.report.wording.summary.lanes import clock_time
from chainsim.report.wording.summary.settings_rows import comparison_rows, pending_change_rows
from chainsim.report.wording.summary.table import Row, Topic
from chainsim.results.judging.outcome import (
    idle_faults,
    outcome_of,
    time_lost_alone_us,
    untested_faults,
)
from chainsim.results.judging.tolerance import voters_of
from chainsim.results.values.acts import Act
from chainsim.results.values.highlights import Highlights
from chainsim.results.values.money.totals import COLUMN_OF, Breach
from chainsim.results.values.service.periods import OUTAGE_STATES, absence_spans
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import OF_WORKLOAD, FaultLine, NodeLine, RunSummary
from chainsim.results.wording.changes import entry_failure
from chainsim.support.text.holder_limits import excess
from chainsim.support.text.holder_limits import figure as limit_figure
from chainsim.support.text.names import fit_names, node_display_name
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, long_rounded_us, plural
from chainsim.trace.inability import Inability
from nodes.ledger.values.records import LIMITS_BY_CODE
from scenarios.schema import Scenario

NOTABLE_ENTRY_US: Final = 1_000_000
"""A client sends through its *entry nodes*. Time lost because they failed is reported from this
length on; merely skipping a dead node costs less."""
NAME_CELLS: Final = 24
"""The maximum width of a list of nodes, in terminal columns."""
SHOWN_ELSEWHERE: Final = (
    "outage",
    "short-outages",
    "unmet",
    "open",
    "overnight",
    "shortfall",
    "unserved",
    "behind",
    "backlog",
    "idle-faults",
    "untested-faults",
    "liveness-not-judged",
)
"""The concerns that get no ``warning`` row, because the timeline or other rows show them."""


def unexpected_result_rows(summary: RunSummary, names: Names) -> Iterator[Row]:
    """Yields rows on what ended unexpectedly: the first failed step of each root cause, then the
    unmet expectations, and last the steps that failed only because an earlier one did."""
    if summary.ended == "interrupted":
        return
    roots, dependent = list[Row](), list[Row]()
    for step in failed_steps(summary, names):
        row = Row(step.place, f"{step.text}: {step.outcome}", Topic.STEP)
        (dependent if step.is_dependent else roots).append(row)
    yield from roots
    unmet = [line for line in summary.expectations if not (line.is_met or line.step)]
    # Those that fail the run go first, and among them the refusals, which cause others.
    for line in sorted(unmet, key=lambda line: (line.ok, line.subject not in OF_WORKLOAD)):
        text = f"{line.title}: wanted {line.shown.wanted}, got {line.shown.got}"
        mark = MISSED if line.ok else FAILS
        yield Row(mark.text, text, Topic.EXPECTATION, mark.style)
    yield from dependent


def figures(
    summary: RunSummary, scenario: Scenario | None, reported: Container[str], causes: Sequence[str]
) -> Iterator[Row]:
    """Yields the figures, losses, causes, warnings and notes, in their order on the screen. The
    caller drops rows with an empty text.

    ``reported`` has the topics that the opening already reports, so that no row repeats them.
    ``causes`` explains the losses that the opening leaves unexplained.
    """
    yield from load_rows(summary)
    yield Row("blocks", blocks_text(summary), Topic.PERFORMANCE)
    yield Row("finality", finality_text(summary), Topic.PERFORMANCE)
    yield Row("settled", settlement_counts_text(summary))
    yield from _contract_rows(summary)
    for clause in shortfall_clauses(summary.shortfalls, summary.clock, "shortfall" in reported):
        yield Row("shortfall", with_branch_prefix(summary, clause), Topic.WARNING, "warning")
    yield from _loss_rows(summary)
    for limit in (summary.highlights or Highlights()).above_limits or ():
        yield Row("limit", with_branch_prefix(summary, excess(limit)), Topic.LOSS, "warning")
    yield Row(
        "value", with_branch_prefix(summary, above_cap_clause(summary)), Topic.WARNING, "warning"
    )
    yield from _early_warnings(summary, reported)
    yield from pending_change_rows(summary)
    if "overnight" not in reported:
        owed = with_branch_prefix(summary, credit_wording.explain_overnight_credit(summary.money))
        yield Row("overnight", owed, Topic.LOSS, "warning")
    yield from _delayed(summary)
    yield from validator_rows.outage_rows(summary, scenario)
    yield from validator_rows.leader_rows(summary)
    faulty = validator_rows.faulty_validators(summary, scenario)
    if faulty.exceeds_tolerance or "safety" in outcome_of(summary).violated:
        yield faulty.row
    yield from validator_rows.censorship_rows(summary)
    yield from validator_rows.divergence_rows(summary)
    yield from (Row("cause", text, Topic.CAUSE) for text in causes)
    if "changed" not in reported:
        yield Row("net", _gains_text(summary), Topic.LOSS, "warning")
    yield from _lost_service_rows(summary)
    yield Row("validators", GAP.join(_abnormal_state_phrases(summary, summary.nodes)))
    if summary.unserved and "unserved" not in reported:
        who = join_with_and(first_few(line.party for line in summary.unserved))
        yield Row("waited", f"{who}: {business_wait(summary.unserved)}", Topic.WARNING, "warning")
    for text in _warnings(summary, reported):
        yield Row("warning", text, Topic.WARNING, "warning")
    if summary.culprits and not summary.fork:
        yield Row(
            "evidence", f"signed proof that {join_with_and(first_few(summary.culprits))} cheated"
        )
    yield from comparison_rows(summary)
    # A refusal only shows that a rule worked, so it comes after warnings and proofs of cheating.
    yield from _limit_refusal_rows(summary)
    yield Row("observers", GAP.join(_abnormal_state_phrases(summary, summary.observers)))
    yield from _idle_faults(summary)
    yield from _auctions(summary)
    yield from (Row("credit", text) for text in credit_wording.totals(summary.money))
    yield Row("refused", refusal_counts_text(summary), Topic.ROUTINE)
    yield from (Row("note", text) for text in (*losses(summary), *remarks(summary)))


def _gains_text(summary: RunSummary) -> str:
    return with_branch_prefix(summary, gains_phrase(summary.changes)) if summary.changes else ""


def _contract_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields a row for each contract that has figures, with their values at the end."""
    texts: dict[str, list[str]] = {}
    for name, figure in (summary.contract_figures or {}).items():
        contract, _, method = name.partition(".")
        texts.setdefault(contract, []).append(f"{method} {figure}")
    for contract, parts in texts.items():
        yield Row(contract, with_branch_prefix(summary, GAP.join(parts)))


def load_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields a row for each constant-rate workload, unless the only one had no two arrivals."""
    loads = summary.load.steady
    if len(loads) == 1 and loads[0].arrivals < 2:
        return
    moment = partial(format_moment, summary)
    for load in loads:
        is_tested, is_behind = load is loads[0] and load.is_tested, load.keeps_up is False
        text = brief_load_text(load)
        if load.stages:
            text = staged_load_text(load, moment)
        elif is_tested:
            text = load_text(load, summary.measured, moment, is_only=len(loads) == 1)
        if len(loads) > 1:
            text = f"workload[{load.workload}]: {text}"
        # On a full screen, the topic decides whether this row is dropped in favour of losses.
        is_notable = is_behind or is_tested or load.was_served_slowly
        topic = Topic.LOAD if is_notable else Topic.BACKGROUND_LOAD
        yield Row("load", text, topic, "warning" if is_behind else "")


def _early_warnings(summary: RunSummary, reported: Container[str]) -> Iterator[Row]:
    # Warnings about what the run did not test come early, because nothing else shows these gaps.
    yield Row("not planned", _unplanned_payments_text(summary), Topic.WARNING, "warning")
    yield from _untested_fault_rows(summary)
    for phrase in warnings(summary):
        if phrase.topic == "liveness-not-judged" and phrase.topic not in reported:
            yield Row("warning", phrase.text, Topic.WARNING, "warning")
    # Nothing else shows a payment to an account that the investor has left: it counts as settled.
    for line in summary.expectations:
        for remark in line.warnings:
            if remark.kind == "old-account":
                yield Row("warning", f"{line.name}: {remark.text}", Topic.WARNING, "warning")


def _delayed(summary: RunSummary) -> Iterator[Row]:
    delayed = (setback for setback in summary.money.setbacks or () if setback.result == "delayed")
    delays_us = [setback.longest_us for setback in delayed]
    has_cause = summary.effective_faults or summary.service.time_us("saturated")
    if has_cause and max(delays_us, default=0) >= MIN_DELAY_US:
        yield Row("delayed", wording.delayed(summary.money), Topic.LOSS)


def _idle_faults(summary: RunSummary) -> Iterator[Row]:
    if "idle-faults" in outcome_of(summary).concerns:
        for fault in idle_faults(summary):
            text = f"the {fault.kind} fault{_who_and_when(summary, fault)} did nothing"
            yield Row("untested", f"{text}: {fault.no_effect}", Topic.WARNING, "warning")


def _auctions(summary: RunSummary) -> Iterator[Row]:
    for sale in sorted(summary.settlement.auctions, key=lambda sale: -sale.differing):
        if sale.compared:
            share = f"{sale.compared - sale.differing} of {sale.compared}"
            yield Row("auction", f"{sale.series}: {share} figures as published")


def _unplanned_payments_text(summary: RunSummary) -> str:
    """Names the coupons and redemptions that fell due only because ``--fault`` lengthened the
    run."""
    payments = (summary.highlights or Highlights()).unplanned or ()
    named = [f"the {due.kind} of {due.series} on {due.due_date}" for due in payments]
    return f"{join_with_and(first_few(named))} fell due in the added time" if named else ""


def _untested_fault_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields a row on the faults during which no request was pending."""
    if faults := untested_faults(summary):
        named = first_few(f"{fault.kind}{_who_and_when(summary, fault)}" for fault in faults)
        yield Row("untested", f"{join_with_and(named)} {UNTESTED}", Topic.WARNING, "warning")


def _who_and_when(summary: RunSummary, fault: FaultLine) -> str:
    who = f" of {fit_names(fault.places or fault.nodes, NAME_CELLS)}" if fault.nodes else ""
    return who + (f" at {format_moment(summary, fault.from_us)}" if fault.began else "")


class _LostTime(NamedTuple):
    """The time that a party lost while others were served. Parties with equal values share a
    row."""

    length_us: int
    was_served: bool
    """True if the party was never cut off, and only lost time on failed entry nodes."""
    has_outage: bool
    """Whether it was also cut off during a general outage. ``length_us`` excludes that time."""
    entry_us: int
    """The time that failed entry nodes cost, rounded for display; 0 below ``NOTABLE_ENTRY_US``."""
    entry_nodes: tuple[tuple[str, str], ...]
    """Each failed entry node, with the way in which it failed."""


def _lost_service_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields rows on the time that parties lost while the others were served, the longest first."""
    service = summary.service
    slowed = [client for client in service.clients if (client.entry_us or 0) >= NOTABLE_ENTRY_US]
    alike: dict[_LostTime, list[str]] = {}
    times_us = time_lost_alone_us(summary)
    for client in service.clients:
        lost_us = times_us.get(client.id)
        if lost_us is None or (lost_us < MIN_DELAY_US and client not in slowed):
            continue
        absent = absence_spans(client.absences or ()) & service.spans(*OUTAGE_STATES)
        entry_us = (client.entry_us or 0) if client in slowed else 0
        lost = _LostTime(
            length_us=lost_us or entry_us,
            was_served=not lost_us,
            has_outage=absent.within(0, service.length_us) > 0,
            entry_us=long_rounded_us(entry_us),
            entry_nodes=tuple((client.entry_nodes or {}).items()) if entry_us else (),
        )
        alike.setdefault(lost, []).append(node_display_name(client.id))
    for lost, ids in sorted(alike.items(), reverse=True):
        words = long_duration(lost.length_us)
        if lost.has_outage:
            words += " while others had service"
        if lost.entry_us:  # the timeline doesn't show this cause
            words += f"; {entry_failure(dict(lost.entry_nodes))}"
            if lost.entry_us < long_rounded_us(lost.length_us):
                words += f" for {long_duration(lost.entry_us)}"
        who = fit_names(ids, NAME_CELLS, " and {} more")
        yield Row("waited" if lost.was_served else "no service", f"{who}: {words}", Topic.WARNING)


def _loss_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields rows on the value that escaped an order, failed, was late, is open or is stranded."""
    money = summary.money
    if escaped := wording.escaped_value(money):
        yield Row("escaped", with_branch_prefix(summary, escaped), Topic.LOSS, "warning")
    columns: list[Literal[Breach, "open"]] = ["failed", "late", "open"]
    # If the faults caused only lateness, that row comes first.
    if not any(line.caused("failed") for line in money.totals):
        columns.sort(key=lambda column: column != "late" or not money.has_harm_by_faults)
    for column in columns:
        if count := money.count(column):
            worth = wording.values(money, column, wording.MAX_ASSETS)
            text = f"{worth} ({plural(count, 'settlement')})"
            if column != "open" and money.is_compared and summary.effective_faults:
                text = wording.attributed(money, text, column, ", due to the faults")
            if column == "failed" and money.blocked:
                text += f"; of the total, {wording.blocked(money)}"
            text += _planned_time_suffix(summary, column)
            yield Row(wording.column_heading(money, column, summary.is_cut_short), text, Topic.LOSS)
    if money.count("extra"):  # it offsets what failed because of the faults
        yield Row("extra", wording.extra(money), Topic.LOSS, "warning")
    for firm in (summary.highlights or Highlights()).custody or ():
        if firm.is_stranded:
            text = with_branch_prefix(
                summary, f"{holdings(firm.holdings, summary)} at {firm.custodian}"
            )
            yield Row("stranded", text, Topic.LOSS, "warning")


def _limit_refusal_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields a row for each holding limit (such as a cap per investor) that blocked a purchase. The
    row describes the first such purchase, and gives the limit's value at that time."""
    by_limit: dict[object, list[Act]] = {}
    acts = (summary.highlights or Highlights()).all_acts
    for act in sorted(acts, key=lambda act: act.first_us or 0):
        if act.detail and act.kind != "ruling":
            by_limit.setdefault((act.series, act.code, act.too_little_at_home), []).append(act)
    for first, *others in by_limit.values():
        what = holdings(first.amounts, summary) or str(first.series)
        text = f"{what} for {first.subject}" if first.subject else what
        text += " lapsed" if first.kind == "lapse" else " was refused"
        if first.first_us is not None:
            text += f" at {clock_time(summary, first.first_us)}"
        if first.limit_value is UNSET:
            text += f": {first.detail}"
        else:
            name = LIMITS_BY_CODE[first.code].name
            text += f", when {name} was {limit_figure(name, first.limit_value)}"
        if first.too_little_at_home:
            text += " and too little of the sale settled at home"
        if (count := first.count + sum(act.count for act in others)) > 1:
            text += f" (the first of {count:,} refusals)"
        yield Row("limit", with_branch_prefix(summary, text), Topic.REFUSAL)


def _planned_time_suffix(summary: RunSummary, column: Literal[Breach, "open"]) -> str:
    """Says when the failed, late or open settlements should have happened: "; planned for 10:00" or
    "; due on …". Returns "" if the summary doesn't have the details of all of them."""
    rows = [row for row in summary.money.details.worst if COLUMN_OF.get(row.outcome) == column]
    if len(rows) != summary.money.count(column):
        return ""
    times_us = [row.planned_us for row in rows if row.planned_us is not None]
    if len(times_us) == len(rows):
        first, last = (clock_time(summary, at_us) for at_us in (min(times_us), max(times_us)))
        return f"; planned for {first}" if first == last else f"; planned for {first} to {last}"
    days = {row.due_date for row in rows}
    return f"; due on {days.pop()}" if len(days) == 1 and None not in days else ""


def _warnings(summary: RunSummary, reported: Container[str]) -> Iterator[str]:
    for phrase in warnings(summary):
        if phrase.topic == "changed" and _gains_text(summary):  # The row "net" says it.
            continue
        if phrase.topic not in SHOWN_ELSEWHERE and phrase.topic not in reported:
            yield phrase.text
    yield from verb_warnings(summary)
    yield from open_request_warnings(summary)
    yield from (line.note for line in summary.expectations if line.note)
    yield wording.queue_overflow_phrase(summary.money)
    yield wording.SOURCES[summary.money.source] if summary.money.totals else ""
    for watcher in summary.watchers:
        if watcher.stopped:
            yield f"observer {watcher.id} stopped: {watcher.stopped}"


def _abnormal_state_phrases(summary: RunSummary, nodes: Sequence[NodeLine]) -> Iterator[str]:
    """Yields phrases such as "v1 down" for the nodes that were admitted during the run, or ended it
    in an abnormal state."""
    states: dict[str, list[str]] = {}
    voters = voters_of(summary)
    absent = voters.out_at(NEVER_US) | dict.fromkeys(voters.alone, Inability.ALONE)
    for node in nodes:
        if any(term.from_height > 1 for term in node.terms):
            states.setdefault("admitted", []).append(node.id)
        # After a fork, a lower height is no lag, and the fork's drawing shows each node's branch.
        is_behind = node.lag(summary.nodes) > 0 and not side(summary, node)
        # Of the states that apply, the last one assigned wins.
        state = "behind" if is_behind else ""
        if not node.up:
            state = "down"
        if node.up and absent.get(node.id, Inability.DOWN) is not Inability.DOWN:
            state = absent[node.id].words
        if node.up and summary.is_muted(node):
            state = "no longer voting"
        state = "unknown" if node.untraced else node.standing or state
        if state := "removed" if node.removed else state:
            states.setdefault(state, []).append(node.id)
    for state, ids in states.items():
        is_all = len(ids) == len(nodes) > 1
        who = f"all {len(ids)}" if is_all else fit_names(ids, NAME_CELLS, " and {} more")
        yield f"{who} {state}"


def verb_warnings(summary: RunSummary) -> list[str]:
    """Returns the warnings on the scenario's verbs (actions such as ``pay``). Those on holdings
    that an investor left behind when changing custodian come first."""
    left_behind, others = [], []
    for line in summary.expectations:
        for remark in line.warnings:
            if remark.kind == "left-behind":
                left_behind.append(f"{line.name}: {remark.text}")
            # An unexpected step's own row has its remarks, and ``figures`` reports old accounts.
            elif not line.step and remark.kind != "old-account":
                others.append(f"{line.name}: {remark.text}")
    return left_behind + others

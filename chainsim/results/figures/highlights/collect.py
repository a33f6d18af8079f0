"""Collects a run's ``Highlights``: the notable events, which are stored in its summary for reports.

They come from the run's chain, its history and its tables. A *step* is a planned transaction, a
*row* of the settlement table is one movement of value, and an *order* is an authority's
instruction, such as a freeze. Holdings are *stranded* if they are kept at an exchange whose licence
is not in force. The *baseline* is the same run without faults. The ``Completion`` says whether the
settlements due on days with outages were completed all the same.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import get_args

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.figures.highlights.acts import notable_acts_of
from chainsim.results.figures.highlights.operator_absences import awaited_absences
from chainsim.results.figures.highlights.order_fates import order_fate
from chainsim.results.figures.highlights.permissions import (
    LicenceChanges,
    licence_steps,
    reconfigurations,
)
from chainsim.results.figures.highlights.settings_changes import measured_settings_changes
from chainsim.results.figures.highlights.steps import (
    early_refusals,
    is_incidental,
    step_tallies,
    verb_business,
)
from chainsim.results.figures.measures import wait_of
from chainsim.results.figures.money.loss_attribution import Portion, ground_of, split_by_origin
from chainsim.results.figures.run_result import RunResult
from chainsim.results.figures.validators.membership_votes import contested_votes
from chainsim.results.history.receipts import Receipts
from chainsim.results.history.request_log import RequestRow
from chainsim.results.history.run_history import History
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.requests.verbs import failed_issues
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.acts import AssetTotal
from chainsim.results.values.highlights import (
    Attack,
    AttackWaits,
    Completion,
    Divergence,
    Highlights,
    LicenceChange,
    Move,
    OpenRequest,
    OperatorAbsence,
    Tally,
)
from chainsim.results.values.money.clock import BusinessClock
from chainsim.results.values.money.obligations import BREACHES, Kind
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import Spans
from nodes.byzantine import is_user_attack
from nodes.hostile_clients import ATTACKS
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.custody import Custody, custodian_of, custody_by_firm, is_stranded
from nodes.ledger.values.codes import E_DEADLINE, E_DUP, E_NONCE, OK
from nodes.ledger.values.receipts import NETTING
from nodes.ledger.values.records import LOST_LICENCES
from scenarios.faults.byzantine import ByzantineFault
from scenarios.plan.order import body_of
from scenarios.plan.probe import user_receipts


def highlights_of(result: RunResult) -> Highlights:
    """The highlights of a finished or interrupted run."""
    history = result.measures.history
    requests = result.measures.tables.requests
    table = result.measures.tables.settlements
    steps = requests.planned
    attacks = tuple(_client_attacks(result, steps))
    attackers = {attack.client for attack in attacks}
    results = Counter(
        (receipt.type, receipt.code)
        for block in result.chain
        for receipt in user_receipts(block)
        if receipt.client not in attackers and not requests.is_copy(receipt)
    )
    results -= Counter(
        (row.type, row.code) for row in requests.rows if is_incidental(row, requests)
    )
    system_receipts = (receipt for block in result.chain for receipt in block.system_receipts)
    nettings = (receipt for receipt in system_receipts if receipt.type == NETTING)
    moves = (
        Move(move.at_us, move.node, move.city, move.node not in result.end.nodes)
        for move in history.moves
    )
    fates = (order_fate(escape, steps, table) for escape in result.money.escapes or ())
    absences = tuple(awaited_absences(requests, table))
    completion, omits_blocked = _judge_completion(result, absences)
    licence_changes = _licence_changes(result)
    changes = measured_settings_changes(result.measures.tables)
    return Highlights(
        receipts=tuple(Tally(*key, count) for key, count in results.items()),
        licences=_firms_by_licence_state(steps),
        licence_changes=tuple(licence_changes) or UNSET,
        frozen=_frozen_totals(steps, table),
        abandoned=_abandoned_trade_counts(steps),
        moved=_moved_due_date_counts(table),
        nettings=sum(int(dict(receipt.data)["payments"]) > 1 for receipt in nettings),
        attacks=attacks,
        culprits=history.culprits,
        reconfigurations=tuple(reconfigurations(history, result.end.untraced)),
        repairs={event: tuple(nodes) for event, nodes in history.repairs.items()},
        tolerated=history.committee.max_byzantine,
        completion=completion,
        completion_omits_blocked=omits_blocked or UNSET,
        held_back=result.held_back or UNSET,
        order_fates=tuple(fates) or UNSET,
        moves=tuple(moves) or UNSET,
        divergences=tuple(_divergences(history, requests)) or UNSET,
        attack_waits=_attack_waits(result) or UNSET,
        oldest_open=_oldest_open_request(result) or UNSET,
        unserved=result.unserved or UNSET,
        membership_votes=tuple(contested_votes(result)) or UNSET,
        steps=step_tallies(requests) or UNSET,
        verb_business=verb_business(result) or UNSET,
        early_refusals=early_refusals(result) or UNSET,
        failed_issues=failed_issues(requests, Receipts(result.chain)) or UNSET,
        custody=tuple(_holdings_left_behind(licence_changes, table)) or UNSET,
        taken_over=tuple(_holdings_taken_over(table)) or UNSET,
        withdrawn_admissions=tuple(_withdrawn_admissions(requests)) or UNSET,
        acts=notable_acts_of(result, attackers),
        above_limits=result.above_limits or UNSET,
        shortfalls=result.shortfalls or UNSET,
        unplanned=result.unplanned or UNSET,
        stranded_by_faults=_stranded_by_faults(result) or UNSET,
        leader_kept=history.views_with_same_leader or UNSET,
        settings_changes=tuple(changes) or UNSET,
        above_cap=result.above_cap or UNSET,
        peak_abroad=result.peak_abroad or UNSET,
        operator_absences=absences or UNSET,
    )


def _oldest_open_request(result: RunResult) -> OpenRequest | None:
    """The first sent request without a result, if the scenario has a Byzantine behaviour written by
    the user, which may have censored it. Otherwise None."""
    faults = result.scenario.faults if result.scenario else ()
    if not any(
        isinstance(fault, ByzantineFault) and is_user_attack(fault.behaviour) for fault in faults
    ):
        return None
    requests = result.measures.tables.requests
    for row in requests.open:
        if row.plan and row.sent_us is not None:
            return OpenRequest(row.plan.party, row.type, requests.end_us - row.sent_us)
    return None


def _attack_waits(result: RunResult) -> AttackWaits | None:
    """How long requests waited during Byzantine attacks, and how long without the faults."""
    attacks = Spans.merged(_attack_spans(result))
    tables = result.measures.tables
    rows = list(_held_up_requests(attacks, tables.of_workload.requests)) if attacks else []
    during_us = [us for us in map(tables.requests.finality_us, rows) if us is not None]
    if not during_us:
        return None
    usual_us = []
    if tables.baseline is not None:
        # Faults can add steps to the plan, so a request is recognised by its client and time.
        planned, others = {(row.client, row.due_us) for row in rows}, tables.baseline.requests
        same = (row for row in others.rows if (row.client, row.due_us) in planned)
        usual_us = list(map(others.wait_us, same))
    are_over = not any(row.open for row in rows)
    return AttackWaits(wait_of(during_us), are_over, wait_of(usual_us) if usual_us else None)


def _attack_spans(result: RunResult) -> Iterator[tuple[int, int]]:
    """Yield the period from each attacker's first act (``deeds``) to its last, and the outage in
    which it was then replaced as leader.

    The fault itself may last much longer, but its quiet hours would dilute the measured delay.
    """
    byzantine = {index for index, fault in enumerate(result.faults) if fault.deeds}
    # The outages that ended a leader's term, and that only Byzantine faults caused.
    changes = [
        period
        for period in result.service.periods
        if period.reason.kind == "leader-abandoned" and byzantine.issuperset(period.reason.faults)
    ]
    for deeds in (
        record for fault in result.faults for record in fault.deeds or () if record.counts
    ):
        last_us = deeds.last_us or 0
        yield deeds.first_us or 0, last_us + 1
        change = next((period for period in changes if period.until_us > last_us), None)
        if change and deeds.has_led and deeds.node in change.reason.nodes:
            yield change.from_us, change.until_us


def _held_up_requests(attacks: Spans, requests: Requests) -> Iterator[RequestRow]:
    """Yield the requests that were open during an attack, and those that queued up behind them:
    one act can stop the ledger for a whole time-out."""
    backlog_until_us = 0
    for row in requests.rows:
        end_us = requests.ended_us(row)
        if attacks.within(row.due_us, end_us):
            backlog_until_us = max(backlog_until_us, end_us)
            yield row
        elif row.due_us < backlog_until_us and attacks.within(0, row.due_us):
            yield row


def _firms_by_licence_state(steps: Sequence[RequestRow]) -> dict[str, tuple[str, ...]]:
    """Maps each licence state to the firms that were put into it."""
    firms: dict[str, list[str]] = {}
    for step in steps:
        if step.plan and step.succeeded and step.type == "LICENCE_SET":
            change = tx.decode(step.plan.operation)
            if change and isinstance(change.body, tx.LicenceSet):
                firms.setdefault(change.body.state, []).append(change.body.party)
    return {state: tuple(dict.fromkeys(ids)) for state, ids in firms.items()}


def _frozen_totals(steps: Sequence[RequestRow], table: SettlementTable) -> tuple[AssetTotal, ...]:
    """The total amount of each asset that successful FREEZE orders named."""
    sums = Counter[str]()
    for step in steps:
        if step.plan and step.succeeded and step.type == "FREEZE":
            order = body_of(step.plan)
            if isinstance(order, tx.FreezeOrder) and order.amount:
                sums[order.amount.asset] += order.amount.amount
    return tuple(
        AssetTotal(asset, table.units.get(asset, ""), total) for asset, total in sums.items()
    )


def _abandoned_trade_counts(steps: Sequence[RequestRow]) -> dict[str, int]:
    """Counts the trades that were cancelled after a refused attempt to settle, by refusal code."""
    refusals: dict[str, str] = {}
    counts = Counter[str]()
    of_trades = (step for step in steps if step.type in ("DVP_SETTLE", "DVP_CANCEL"))
    for step in sorted(of_trades, key=lambda step: step.position or ()):
        match body_of(step.plan) if step.plan else None:
            case tx.DvpSettle(id=id_) if step.code.startswith("E_"):
                if step.code not in (E_DUP, E_NONCE):
                    refusals.setdefault(id_, step.code)
            case tx.DvpCancel(id=id_) if step.succeeded and id_ in refusals:
                counts[refusals.pop(id_)] += 1
    return dict(counts)


def _moved_due_date_counts(table: SettlementTable) -> dict[Kind, int]:
    """Counts, by kind, the settlements whose due date was moved."""
    # A coupon that is paid in batches has several rows.
    moved = {(row.kind, row.series, row.reference) for row in table.rows if row.due.is_moved}
    return dict(Counter(kind for kind, _, _ in sorted(moved)))


def _client_attacks(result: RunResult, steps: Sequence[RequestRow]) -> Iterator[Attack]:
    """Yields, for each Byzantine client, how many of its unplanned requests succeeded and
    failed."""
    attackers = [node for fault in result.faults if fault.kind in ATTACKS for node in fault.nodes]
    if not attackers:
        return
    planned = {step.position for step in steps}
    counts = Counter[tuple[str, bool]]()
    for block in result.chain:
        for receipt in block.receipts:
            if (receipt.height, receipt.index) not in planned:
                counts[receipt.client, receipt.code == OK] += 1
    for client in dict.fromkeys(attackers):
        yield Attack(client, counts[client, True], counts[client, False])


def _licence_changes(result: RunResult) -> list[LicenceChange]:
    requests, licences = result.measures.tables.requests, LicenceChanges()
    rows = {row.position: row for row in requests.rows if row.type == "LICENCE_SET"}
    if not rows:
        return []
    for block in result.chain:
        for receipt, body in licence_steps(block):
            row = rows.get((receipt.height, receipt.index))
            if row and row.batch and row.batch.executed_us is not None:
                licences.add(row.batch.executed_us, receipt, body, row.plan)
    return licences.changes


def _holdings_left_behind(
    changes: Sequence[LicenceChange], table: SettlementTable
) -> Iterator[Custody[AssetTotal]]:
    """Yields the final holdings at each custodian that lost its licence during the run."""
    firms = {change.party for change in changes if change.state in LOST_LICENCES}
    if firms:
        balances = ((account, asset, minor) for (account, asset, _), minor in table.closing.items())
        yield from (firm for firm in _custody(balances, table) if firm.custodian in firms)


def _stranded_by_faults(result: RunResult) -> tuple[Custody[AssetTotal], ...]:
    """The holdings that are stranded in this run but not in the baseline, by exchange."""
    tables = result.measures.tables
    if tables.baseline is None:
        return ()
    table, baseline = tables.settlements, tables.baseline.settlements
    added, removed = _stranded(table) - _stranded(baseline), _stranded(baseline) - _stranded(table)
    # Leave out any firm at which the faults also lowered a holding. If they prevented a sale, for
    # example, bonds are stranded instead of cash, and different assets can't be netted.
    offset = {custodian_of(baseline.accounts[id_], baseline.parties) for id_, _ in removed}
    firms = _custody(((*holding, minor) for holding, minor in added.items()), table)
    return tuple(firm for firm in firms if firm.is_stranded and firm.custodian not in offset)


def _stranded(table: SettlementTable) -> Counter[tuple[str, str]]:
    """The final holdings, by account and asset, at exchanges whose licences are not in force."""
    amounts = Counter[tuple[str, str]]()
    for (account, asset, _), minor in table.closing.items():
        if account in table.accounts and is_stranded(table.accounts[account], table.parties):
            amounts[account, asset] += minor
    return amounts


def _withdrawn_admissions(requests: Requests) -> Iterator[tuple[str, int]]:
    """Yields (node, time) for each node whose admission as a validator was withdrawn."""
    for step, seat in requests.seats.items():
        if seat != "withdrawn":
            continue
        vote = requests.planned[step]
        if vote.plan and vote.plan.verb and (node := vote.plan.verb.spec.admit):
            yield node, requests.ended_us(vote)


def _holdings_taken_over(table: SettlementTable) -> Iterator[Custody[AssetTotal]]:
    """Yields the holdings that investors moved to each new custodian, in order of arrival."""
    arrivals = ((leg.target, leg.asset, leg.amount) for leg in table.moves)
    firms = {firm.custodian: firm for firm in _custody(arrivals, table)}
    in_order = dict.fromkeys(table.accounts[leg.target].custodian for leg in table.moves)
    return (firms[id_] for id_ in in_order if id_ in firms)


def _custody(
    amounts: Iterable[tuple[str, str, int]], table: SettlementTable
) -> Sequence[Custody[AssetTotal]]:
    def total(minor: int, asset: str) -> AssetTotal:
        return AssetTotal(asset, table.units.get(asset, ""), minor)

    return custody_by_firm(table.parties, table.accounts, amounts, total)


def _judge_completion(
    result: RunResult, absences: Sequence[OperatorAbsence]
) -> tuple[Completion, bool]:
    """Judges whether the settlements due on days with outages were completed. An absence of the
    central bank that is too long counts as an outage.

    Those that an authority's order blocked are left out; the second result says if there are any.
    """
    if not result.clock.is_real:
        return "unknown", False
    table = result.measures.tables.settlements
    stopped = result.service.spans(*OUTAGE_STATES)
    of_opener = tuple(_absences_of_opener(result.measures.tables.requests, stopped))
    stopped |= Spans.merged((each.from_us, each.until_us) for each in absences if each.is_too_long)
    # A listed outage marks its day even if no request met it, but then it explains no loss.
    outages = (*stopped, *of_opener, *result.service.measured.spans(*OUTAGE_STATES))
    days = Spans.merged(_extend_to_business_days(table.clock, *outage) for outage in outages)
    verdicts: set[Completion] = {"complete"}
    omits_blocked = False
    for row in table.rows:
        if row.outcome not in (*BREACHES, "open") or _due_or_failed_us(row) not in days:
            continue
        if row.outcome == "open":
            verdicts.add("unknown")
            continue
        for account in row.amounts:
            for part in split_by_origin(row, account, table):
                if part.account in part.row.blocked_by and part.origin != "faults":
                    omits_blocked = True  # an authority meant it not to settle
                else:
                    verdicts.add(_completion_for(part, table, stopped))
    # ``Completion`` lists the verdicts in order of precedence.
    return min(verdicts, key=get_args(Completion).index), omits_blocked


def _absences_of_opener(requests: Requests, stopped: Spans) -> Iterator[tuple[int, int]]:
    """Yields the absences of the party that opens the business days, if service stopped in them.

    The absence stops service only when the next day fails to open, but the party's other
    transactions are missing from its start. So all its days count as days of the outage.
    """
    for client in {step.client for step in requests.planned if step.type == "DAY_OPEN"}:
        for absence in requests.away.get(client, ()):
            if stopped.within(*absence):
                yield absence


def _extend_to_business_days(clock: BusinessClock, from_us: int, until_us: int) -> tuple[int, int]:
    """Extend an outage to its business days. A row may be due at the very end of its day, so each
    day is shifted by a microsecond."""
    if from_us < (end_us := clock.end_of_day_at(from_us)):  # or else it began on a closed day
        from_us = min(from_us, end_us - clock.day_us + 1)
    return from_us, clock.end_of_day_at(until_us - 1) + 1


def _due_or_failed_us(row: Movement) -> int:
    """When a row fell due, or failed if that was earlier."""
    return min(filter(None, (row.due.at_us, row.ended_us)), default=row.plan.at_us or 0)


def _completion_for(part: Portion, table: SettlementTable, stopped: Spans) -> Completion:
    """The verdict that follows from one failed or late row.

    It is "missed" if the faults caused the failure, and "apart" if the baseline has it too. Without
    a baseline the cause is unknown, but the verdict is still "missed" if the row was due during an
    outage and its transaction reached the ledger too late or never.
    """
    if part.origin != "unknown":
        return "apart" if part.origin == "anyway" else "missed"
    ground, code = ground_of(part.row, table)
    is_kept_out = ground == "not-received" or code == E_DEADLINE
    return "missed" if is_kept_out and _due_or_failed_us(part.row) - 1 in stopped else "unknown"


def _divergences(history: History, requests: Requests) -> Iterator[Divergence]:
    """Yields each validator with a wrong ledger, and how many requests became final meanwhile."""
    for line in history.divergences.lines.values():
        until_us = line.noticed_us or line.replaced_us or requests.end_us
        times_us = (row.final_us for row in requests.rows if row.final_us is not None)
        yield replace(line, finals=sum(line.at_us <= at_us <= until_us for at_us in times_us))

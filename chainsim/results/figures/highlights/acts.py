"""Collects from a run's chain the notable events that its summary mentions, each as an ``Act``.

An act is a *ruling* (an authority's order, such as a freeze), a *refusal* by the ledger, a *move*
(an investor's change of custodian), a *redemption* from a vault that is short, or a *lapse*. A
lapse is an allotment of bonds that was cancelled because it would break a *limit on holders*
(``HOLDERS``), such as a cap on one investor's share. A *verb* is the scenario's action, such as
``pay``, that sent the transaction.
"""

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from decimal import Decimal
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from chainsim.checks.results import transaction_body_of
from chainsim.results.figures.highlights.steps import is_incidental, verb_of
from chainsim.results.figures.run_result import RunResult
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.acts import RULINGS, Act, AssetTotal, is_refusal
from chainsim.results.values.reserves import Shortfall
from chainsim.support.text.amounts import Units, amount
from chainsim.support.text.holder_limits import describe_limit_changes
from chainsim.support.text.receipts import readable
from chainsim.support.text.refusals import HOLDERS, limit_in
from consensus.messages import Request
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.values import details
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import LIMITS_BY_CODE
from scenarios.plan.probe import PROBE

MAX_ALIKE: Final = 8
"""Larger groups of similar acts are merged, so that the summary doesn't grow with the run."""
MAX_REDEMPTIONS: Final = 50
"""The number of a series' redemptions that are listed singly, before the rest are merged. The first
ones matter most, because they were paid in full from the other holders' stock."""
_RULING_VERBS: Final = ("freeze", "unfreeze", "seize", "decertify", "halt", "resume")
"""The verbs whose purpose is an authority's ruling."""


def notable_acts_of(result: RunResult, attackers: Container[str]) -> tuple[Act, ...]:
    """The acts of a run, apart from those of attacking clients."""
    groups = defaultdict[object, list[Act]](list)
    for act in _single_acts(result, attackers):
        # Acts without an amount (a whole account's freeze) stay apart, or totals would mislead.
        key = act.kind, act.type, act.code, act.verb, act.limit, act.custodian, bool(act.amounts)
        groups[key, act.series, act.too_little_at_home].append(act)
    acts: list[Act] = []
    for alike in groups.values():
        if alike[0].kind == "redemption":
            acts += alike[:MAX_REDEMPTIONS]
            if later := alike[MAX_REDEMPTIONS:]:
                acts.append(_merge_acts(later))
        elif len(alike) <= MAX_ALIKE:
            acts += alike
        elif alike[0].limit == HOLDERS:  # The summary gives the first one's buyer and amount.
            acts += (alike[0], _merge_acts(alike[1:]))
        else:
            acts.append(_merge_acts(alike))
    return tuple(acts)


def _single_acts(result: RunResult, attackers: Container[str]) -> Iterator[Act]:
    requests, table = result.measures.tables.requests, result.measures.tables.settlements
    rows = {row.position: row for row in requests.rows}
    deliveries = _Deliveries(table)
    for block in result.chain:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            # A probe is an empty transaction that only tests whether the network is serving.
            if request.operation == PROBE or receipt.client in attackers:
                continue
            # For a real network, the client's trace may be missing, and with it the row.
            row = rows.get((receipt.height, receipt.index))
            if requests.is_copy(receipt) or (row and is_incidental(row, requests)):
                continue
            at_us, verb = row.executed_us if row else None, verb_of(row)
            act = _act(request, receipt, verb, table)
            act = act or _redemption_in_shortfall(request, receipt, result.shortfalls)
            if act and act.limit == HOLDERS:
                act = _with_purchase(act, deliveries.of(request), table)
            acts = act, *_lapses(request, receipt, verb, table, deliveries)
            yield from (replace(act, first_us=at_us, last_us=at_us) for act in acts if act)


class _Deliveries:
    """Finds the transfers that a request would have made; a refusal's receipt doesn't list them."""

    def __init__(self, table: SettlementTable) -> None:
        self._table: Final = table

    def of(self, request: Request, lapse_code: str = "") -> Iterator[Leg]:
        """Yields the request's own transfers or, if it has none, those of the trade or sale that it
        names. With ``lapse_code``, the latter count only if they lapsed with that code."""
        body = transaction_body_of(request)
        if body is None:
            return
        for leg in body.legs():
            yield Leg(leg.source, leg.target, leg.amount.asset, leg.amount.amount)
        if body.legs() or body.DEAL is None or not body.DEAL.id_field:
            return
        for row in self._rows[getattr(body, body.DEAL.id_field)]:
            if not lapse_code or (row.ending and row.ending.code == lapse_code):
                yield from filter(None, map(row.delivery, row.amounts))

    @cached_property
    def _rows(self) -> dict[str, list[Movement]]:
        by_reference = defaultdict(list)
        for row in self._table.rows:
            by_reference[row.reference].append(row)
        return by_reference


def _lapses(
    request: Request, receipt: Receipt, verb: str, table: SettlementTable, deliveries: _Deliveries
) -> Iterator[Act]:
    for lapse in limit_lapses(receipt.data).values():
        buyer = table.owner(lapse.account)
        act = Act(kind="lapse", type=receipt.type, code=lapse.code, verb=verb, subject=buyer)
        legs = (leg for leg in deliveries.of(request, lapse.code) if leg.target == lapse.account)
        yield _with_purchase(_with_limit(act, lapse.detail, table), legs, table)


def _with_limit(act: Act, detail: str, table: SettlementTable) -> Act:
    """Adds to a refusal or lapse the limit, if any, that the ledger's ``detail`` names."""
    act = replace(act, limit=limit_in(detail))
    if act.limit != HOLDERS:
        return act
    refusal = decode_refusal(detail)
    assert isinstance(refusal, details.Detail)
    text = readable(detail, Units(table.units, table.decimals))
    act = replace(act, series=refusal.fields.asset, detail=text)
    if refusal.template is details.ABROAD_AS_SETTLED:
        act = replace(act, too_little_at_home=True)
    match LIMITS_BY_CODE[act.code].unit:
        case "percent":
            return replace(act, limit_value=Decimal(refusal.fields.percent))
        case "count":
            return replace(act, limit_value=Decimal(refusal.fields.count))
    return act


def _with_purchase(act: Act, legs: Iterable[Leg], table: SettlementTable) -> Act:
    """Adds the buyer and the amount to a refusal or lapse, if only one delivery fits it."""
    purchases = {(leg.target, leg.amount) for leg in legs if leg.asset == act.series}
    if len(purchases) != 1:
        return act
    account, quantity = purchases.pop()
    series = str(act.series)
    total = AssetTotal(series, table.units.get(series, ""), quantity)
    return replace(act, subject=table.owner(account), amounts=(total,))


def _act(request: Request, receipt: Receipt, verb: str, table: SettlementTable) -> Act | None:
    """The act that a receipt records, without its time; None for an ordinary transaction."""
    may_be_move = bool(table.moves) and receipt.type in tx.TRANSFERS
    is_done = receipt.code == OK and (receipt.type in RULINGS or may_be_move)
    if not (is_done or is_refusal(receipt.code)):
        return None
    act = Act(kind="ruling", type=receipt.type, code=receipt.code, verb=verb, sender=receipt.client)
    if not is_done:
        return _with_limit(replace(act, kind="refusal"), receipt.detail, table)

    def owner_of(account: str) -> str | None:
        return table.accounts[account].owner if account in table.accounts else None

    body = transaction_body_of(request)
    if isinstance(body, tx.SeriesRestrict):
        return replace(act, series=body.series, detail=describe_limit_changes(body))
    if isinstance(body, tx.SeriesHalt) and body.redemptions:
        state = "stopped" if body.redemptions == "stop" else "allowed"
        return replace(act, series=body.series, detail=f"with redemptions {state}")
    if isinstance(body, tx.SeriesHalt | tx.SeriesResume):
        return replace(act, series=body.series)
    if isinstance(body, tx.VaultReport):
        return replace(act, series=body.series, detail=_stock_report_text(body, table))
    act = replace(act, subject=_subject(body), amounts=_amounts(body, table))
    if isinstance(body, tx.Transfer | tx.ForcedTransfer) and is_move(body, owner_of):
        target = table.accounts[body.target]
        return replace(act, kind="move", subject=target.owner, custodian=target.custodian)
    # Other verbs may send the same types of transaction as mere preparation, which is not notable.
    if receipt.type in RULINGS and verb in ("", *_RULING_VERBS):
        return act
    return None


def _redemption_in_shortfall(
    request: Request, receipt: Receipt, shortfalls: Iterable[Shortfall]
) -> Act | None:
    """The act of a redemption that was made while its vault was short; else None."""
    if (receipt.type, receipt.code) != ("COMMODITY_REDEEM", OK):
        return None
    body, position = transaction_body_of(request), (receipt.height, receipt.index)
    assert isinstance(body, tx.CommodityRedeem)
    for shortfall in shortfalls:
        stock = shortfall.lowest.stock
        if stock.asset == body.series and shortfall.has_redemption_at(position):
            act = Act(kind="redemption", type=receipt.type, code=OK, subject=request.sender)
            return replace(act, series=body.series, amounts=(replace(stock, amount=body.amount),))
    return None


def _stock_report_text(report: tx.VaultReport, table: SettlementTable) -> str:
    if report.amount is None:
        return "stock confirmed"
    return f"stock of {amount(report.amount, '', table.units[report.series])}"


def _subject(body: tx.Body | None) -> str:
    """The account or party that a ruling is aimed at; empty if it has none."""
    names = (getattr(body, field, None) for field in ("account", "source", "party", "subject"))
    return next(filter(None, names), "")


def _amounts(body: tx.Body | None, table: SettlementTable) -> tuple[AssetTotal, ...]:
    if isinstance(body, tx.FreezeOrder | tx.Transfer | tx.ForcedTransfer) and body.amount:
        asset = body.amount.asset
        return (AssetTotal(asset, table.units.get(asset, ""), body.amount.amount),)
    return ()


def _merge_acts(acts: Sequence[Act]) -> Act:
    """Merges similar acts into one. It names a sender or subject only if all have the same."""

    def shared(names: set[str]) -> str:
        return names.pop() if len(names) == 1 else ""

    totals = Counter[tuple[str, str]]()
    for act in acts:
        for part in act.amounts:
            totals[part.asset, part.unit] += part.amount
    times_us = [act.first_us for act in acts if act.first_us is not None]
    return replace(
        acts[0],
        count=len(acts),
        first_us=min(times_us, default=None),
        last_us=max(times_us, default=None),
        sender=shared({act.sender for act in acts}),
        subject=shared({act.subject for act in acts}),
        amounts=tuple(AssetTotal(asset, unit, total) for (asset, unit), total in totals.items()),
    )

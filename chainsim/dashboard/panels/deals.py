"""The programme view's activity: one line for each settled deal, refusal and expiry."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from rich.cells import cell_len

from chainsim.dashboard.drawing.rows import Row, Span, row, span
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import short_time
from chainsim.dashboard.sentences.wording import short_amount
from chainsim.support.text.deals import deal_line, price_of
from chainsim.support.text.receipts import explained
from chainsim.support.text.transactions import refusal_line, system_line, transaction_line
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.outcomes.settled_deals import SettledDeal, settled_deals
from nodes.ledger.values import details
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import DVP_EXPIRE, PAYMENT_EXPIRE, Receipt
from scenarios.verbs.outcome import is_harmless


def deals(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the latest lines, the newest first. Only those that fit are worded."""
    rows: list[Row] = []
    for at_us, receipt, operation in reversed(scene.model.receipts):
        if scene.fork and receipt.height >= scene.fork.height:
            continue  # the blocks that were executed first may be of several branches
        transaction = tx.decode(operation) if operation else None
        when = f" {short_time(scene, at_us)} "
        lines = _lines(scene, receipt, transaction.body if transaction else None, width - len(when))
        rows += [row(span(when, "dim"), line) for line in islice(lines, height - len(rows))]
        if len(rows) == height:
            break
    return rows or [row(span(" no recent deal", "dim"))]


def _lines(scene: Scene, receipt: Receipt, body: tx.Body | None, width: int) -> Iterator[Span]:
    subjects, register, data = scene.model.subjects, scene.register, dict(receipt.data)
    if is_harmless(receipt.type, receipt.code):  # An issue goes on at the day's existing price.
        return
    if receipt.code != OK:
        yield span(_refusal(scene, receipt, body, width), "bad")
    elif receipt.type in (DVP_EXPIRE, PAYMENT_EXPIRE):
        yield span(f"✗ {system_line(receipt.type, data, subjects)}", "bad")
    else:
        series = register.series.get(subjects.asset_of(body))
        moves = is_move(body, subjects.owners.get)
        for deal in settled_deals(
            receipt.type, data, receipt.postings, series, register.cash_accounts, is_move=moves
        ):
            line = _purchase(scene, deal, width)
            yield span(line or deal_line(deal, receipt.client, subjects, scene.info.party))


def _purchase(scene: Scene, deal: SettledDeal, width: int) -> str:
    """A trade or an issue in columns, or else nothing. In 80 cells, its ``deal_line`` would be cut
    before the price."""
    subjects = scene.model.subjects
    price = price_of(deal, subjects.units)
    buyer, seller = (subjects.owners.get(account) for account in (deal.taker, deal.giver))
    series = scene.register.series.get(deal.asset)
    if deal.kind not in ("trade", "allotment") or not (price and buyer and seller and series):
        return ""
    quote = f"{price:,.2f}" if price >= 1 else f"{price:.4g}"
    if deal.currency != series.currency:
        quote += f" {deal.currency}"
    quantity = short_amount(deal.quantity or 0, deal.asset, subjects.units)
    buyer, seller = scene.info.party(buyer), scene.info.party(seller)
    aligned = f"{buyer:<10} buys {quantity:>16} {deal.asset:<5} at {quote:>8} from {seller}"
    if cell_len(aligned) <= width:
        return aligned
    return f"{buyer} buys {quantity} {deal.asset} at {quote} from {seller}"


def _refusal(scene: Scene, receipt: Receipt, body: tx.Body | None, width: int) -> str:
    """The fullest wording that fits. The reason matters more than the request."""
    subjects, sender = scene.model.subjects, scene.info.party(receipt.client)
    request = transaction_line(receipt.client, body, subjects, is_accepted=False, name=sender)
    subject = ", ".join(filter(None, (sender, subjects.asset_of(body))))
    reason = refusal_line(receipt.code, receipt.detail, body, subjects)
    match decode_refusal(receipt.detail):
        case details.Detail(details.ISSUANCE_CAP, fields):  # its two long sums would be cut
            excess = short_amount(fields.amount - fields.other, USD, subjects.units)
            reason = f"{excess} over the cap"
    lines = [f"✗ {request}: {reason}", f"✗ {subject}: {reason}"]
    if detail := explained(receipt.detail, body, subjects):
        lines.append(f"✗ {subject}: {detail} ({receipt.code})")
    return next((line for line in lines if cell_len(line) <= width), lines[1])

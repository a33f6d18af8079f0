"""The dashboard's list of trades: one line for each settled deal, refusal and expiry.

The lines are made from *receipts*, the ledger's results of transactions; a ``Business`` is a
receipt with its transaction. Most lines have several *wordings*, of which the first that fits the
width is shown. ``Subjects`` knows the assets and accounts that a line mentions, and a ``Scene``
holds the state of the run for one frame.
"""

from collections.abc import Iterator, Sequence
from decimal import Decimal
from itertools import islice
from typing import Final, Literal, NamedTuple

from msgspec.structs import asdict
from rich.cells import cell_len

from chainsim.dashboard.model.facts import RunInfo
from chainsim.dashboard.model.notices import Business
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, hanging, length_of, row, rule, span
from chainsim.dashboard.sentences.situation import short_time
from chainsim.dashboard.sentences.wording import short_amount, short_price, whole_amount
from chainsim.support.text.deals import deal_line
from chainsim.support.text.receipts import explain_refusal
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import refusal_line, system_line, transaction_line
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.outcomes.settled_deals import SettledDeal, settled_deals
from nodes.ledger.values import details
from nodes.ledger.values.codes import OK
from nodes.ledger.values.contract_records import data_by_name
from nodes.ledger.values.receipts import DVP_EXPIRE, PAYMENT_EXPIRE

_HOLDER_LIMITS: Final = {
    details.ABROAD: "max {percent} % abroad",
    details.ABROAD_AS_SETTLED: "max {percent} % abroad of what settled",
    details.SHARE: "max {percent} % each",
    details.INVESTORS: "max {count} investors",
    details.LOCKED: "locked until {date}",
}
"""Short forms of the refusals that come from a limit on who may hold a token."""


class Line(NamedTuple):
    """One line about a receipt. The event log shows it in the same words."""

    outcome: Literal["settled", "refused", "expired", "lapsed"]
    wordings: list[str]
    """The preferred wording comes first. If none fits, the last one is wrapped."""
    coloured: Sequence[Row] = ()
    """The same wordings in colour, for a purchase."""

    def fitting(self, width: int) -> str:
        return next((text for text in self.wordings if cell_len(text) <= width), self.wordings[-1])


def deals_panel(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the latest lines, newest first. Lines beyond the panel's height are not even built."""
    title = " trades before the fork " if scene.fork else " trades "
    rows = [rule(row(span(title, "title")), (), width)]
    for business in reversed(scene.model.receipts):
        for line in islice(receipt_lines(scene, business), height - len(rows)):
            when = row(span(f" {short_time(scene, business.at_us):>8} ", "dim"))
            entry = _line_rows(when, line, width, height - 1)
            if len(rows) + len(entry) > height:
                return rows
            rows += entry
        if len(rows) == height:
            break
    return rows if len(rows) > 1 else [*rows, row(span(" no recent deal", "dim"))]


def _line_rows(head: Row, line: Line, width: int, max_rows: int) -> list[Row]:
    """The first wording of a line that fits beside ``head``, or else its last one, wrapped."""
    space = width - length_of(head)
    for wording in line.coloured:
        if length_of(wording) <= space:
            return [head + wording]
    mark, style = ("", "") if line.outcome == "settled" else ("✗ ", "warn")
    return hanging(head, mark + line.fitting(space - len(mark)), style, width, max_rows)


def receipt_lines(scene: Scene, business: Business) -> Iterator[Line]:
    """The lines for one receipt: many for an auction's settlement, and none for most others."""
    subjects, receipt = scene.model.subjects, business.receipt
    if scene.fork and receipt.height >= scene.fork.height:
        return  # after a fork, the recorded receipts may come from different branches
    data = data_by_name(receipt.data)
    if receipt.code != OK:
        yield line_for_refusal(business, scene.info, subjects)
    elif receipt.type in (DVP_EXPIRE, PAYMENT_EXPIRE):
        yield Line("expired", [system_line(receipt.type, data, subjects)])
    else:
        body, register = tx.decode_body(business.operation), scene.register
        series = register.series.get(subjects.asset_of(body))
        is_change_of_custodian = is_move(body, subjects.owners.get)
        for deal in settled_deals(
            receipt.type,
            data,
            receipt.postings,
            series,
            register.cash_accounts,
            is_move=is_change_of_custodian,
        ):
            place, terms = (receipt.height, receipt.index), register.series.get(deal.asset)
            price = register.trades.deal_prices.price(deal, place, terms, subjects.units)
            plain = deal_line(deal, price, receipt.client, subjects, scene.info.party)
            coloured = _purchase_wordings(scene, deal, price)
            wordings = ["".join(text for text, _ in wording) for wording in coloured]
            yield Line("settled", wordings or [plain], coloured)
        # An allotment in an auction lapses if it would break a limit on holders.
        for lapse in limit_lapses(receipt.data).values():
            buyer = scene.info.party(subjects.owners.get(lapse.account, lapse.account))
            reason = refusal_line(lapse.code, lapse.detail, None, subjects)
            brief = _holder_limit_text(lapse.detail, subjects) or reason
            yield Line(
                "lapsed", [f"the allotment to {buyer} lapses: {reason}", f"{buyer}, {brief}"]
            )


def _purchase_wordings(scene: Scene, deal: SettledDeal, price: Decimal | None) -> list[Row]:
    """The coloured wordings of a trade or an allotment, the longest first; none for other deals.

    They are more compact than ``deal_line``, whose price an 80-column terminal would cut off.
    """
    subjects = scene.model.subjects
    buyer, seller = (subjects.owners.get(account) for account in (deal.taker, deal.giver))
    series = scene.register.series.get(deal.asset)
    if deal.kind not in ("trade", "allotment") or not (price and buyer and seller and series):
        return []
    quote = short_price(price)
    if deal.currency != series.currency:
        quote += f" {deal.currency}"
    quantity = short_amount(deal.quantity or 0, deal.asset, subjects.units)
    # The narrow layout has 14 columns for the quantity, so a longer one loses its decimals.
    in_whole_units = whole_amount(deal.quantity or 0, deal.asset, subjects.units)
    brief = quantity if len(quantity) <= 14 else in_whole_units
    buyer, seller = scene.info.party(buyer), scene.info.party(seller)
    buys, at, asset = span(" buys ", "dim"), span(" at ", "dim"), span(f" {deal.asset:<5}", "lead")
    wide, narrow = (
        row(f"{buyer:<10}", buys, amount, asset, at, f"{quote:>8}")
        for amount in (f"{quantity:>17}", f"{brief:>14}")
    )
    plain = row(buyer, buys, quantity, span(f" {deal.asset}", "lead"), at, quote)
    return [row(*wide, span(" from ", "dim"), seller), wide, narrow, plain]


def _holder_limit_text(detail: str, subjects: Subjects) -> str:
    """A short wording of a refusal that a limit on holders caused; "" for any other refusal."""
    refusal = decode_refusal(detail)
    if not isinstance(refusal, details.Detail) or refusal.template not in _HOLDER_LIMITS:
        return ""
    fields = refusal.fields
    limit = _HOLDER_LIMITS[refusal.template].format_map(asdict(fields))
    if refusal.is_private or not refusal.template.has_amount:
        return f"{fields.asset}: {limit}"
    # ``fields.amount`` is the most that the limit allows. Show it exactly, as rounding might exceed
    # it.
    unit = subjects.units.series.get(fields.asset, "")
    return f"{fields.asset}: {limit}; {subjects.units.text(fields.amount, unit)} fits"


def line_for_refusal(business: Business, info: RunInfo, subjects: Subjects) -> Line:
    """The line for a refused transaction. Its shorter wordings drop the request, not the reason."""
    receipt, body = business.receipt, tx.decode_body(business.operation)
    sender = info.party(receipt.client)
    request = transaction_line(receipt.client, body, subjects, is_accepted=False, name=sender)
    subject = ", ".join(filter(None, (sender, subjects.asset_of(body))))
    reason = refusal_line(receipt.code, receipt.detail, body, subjects)
    match decode_refusal(receipt.detail):
        case details.Detail(details.ISSUANCE_CAP, fields):
            # The full reason has two long amounts, and would be cut off.
            excess = short_amount(fields.amount - fields.other, USD, subjects.units)
            reason = f"{excess} over the cap"
    lines = [f"{request}: {reason}", f"{subject}: {reason}"]
    if brief := _holder_limit_text(receipt.detail, subjects):
        return Line("refused", [*lines, f"{sender}, {brief}", brief])
    if detail := explain_refusal(receipt.detail, body, subjects):
        lines.append(f"{subject}: {detail} ({receipt.code})")
    # The last wording is the one that is wrapped if none fits.
    return Line("refused", [*lines, lines[1]])

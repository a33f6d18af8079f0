"""The obligations of trades, queued payments and auctions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from chainsim.checks.money import auctions
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Income, Trade
from chainsim.results.obligations.values import Batch
from chainsim.text.amounts import unit_of
from nodes.ledger import transactions as tx


def trade(books: Books, deal: Trade, agreed_us: int | None) -> Batch:
    """The obligation of a trade that is accepted or matched. Its ``due_us`` is on
    ``Books.clock_us``. ``agreed_us`` is None if an earlier chain recorded the agreement."""
    security, cash = books.securities.get(deal.series), deal.payment
    _, agreed_on = books.matched.get(deal.id, (0, deal.accepted_on))
    return Batch(
        kind="trade",
        series=deal.series,
        reference=deal.id,
        debtor=cash.source,
        amounts={cash.target: cash.amount.amount},
        currency=cash.amount.asset,
        quantities={cash.target: deal.face},
        unit=unit_of(security.terms) if security else deal.series,
        due_date=deal.due or (agreed_on if books.today else None),
        due_us=deal.deadline_us,
        agreed_us=None if deal.due else agreed_us,
    )


def claims(books: Books, deal: Trade, income: Iterable[Income]) -> Iterator[Batch]:
    """Yields an obligation for each coupon, net of tax, that a trade's seller passes to the buyer.
    The debtor is the delivering account if it was debited, or else the one that gets the price."""
    taken = 0
    for claim in income:
        currency, amount = books.security(deal.series).terms.currency, claim.gross - claim.tax
        own = (deal.delivery.source, currency, "free")
        postings = (it for it in claim.receipt.postings if it.delta < 0)
        debit = -sum(it.delta for it in postings if (it.account, it.asset, it.partition) == own)
        is_own = taken + amount <= debit
        taken += amount * is_own
        yield Batch(
            kind="claim",
            series=deal.series,
            reference=deal.id,
            debtor=deal.delivery.source if is_own else deal.payment.target,
            amounts={claim.payee: amount},
            currency=currency,
        )


def payment(id_: str, order: tx.PaymentQueue, due_us: int | None, queued_us: int) -> Batch:
    """The obligation of a queued payment."""
    return Batch(
        kind="payment",
        series="",
        reference=id_,
        debtor=order.source,
        amounts={order.target: order.amount.amount},
        currency=order.amount.asset,
        due_us=due_us,
        queued_us=queued_us,
    )


def allotments(books: Books, id_: str) -> Iterator[tuple[int, Batch]]:
    """Yields (bid number, obligation) for each winning bid of an auction."""
    auction = books.auctions.get(id_)
    if auction is None:
        return
    series = auction.security.terms
    for entry in auction.entries.values():
        if entry.allotted:
            batch = Batch(
                kind="allotment",
                series=series.id,
                reference=id_,
                debtor=entry.bid.cash_account,
                amounts={series.issuer_account: auctions.cost_of(books, auction, entry)},
                currency=series.currency,
                quantities={series.issuer_account: entry.allotted},
                unit=series.currency,
                due_date=auction.due,
            )
            yield entry.number, batch

"""Finds the limits on holders that are exceeded at the end of a run, for its summary.

A bond series can limit, for example, its number of holders or the share that one may hold.
"""

from collections.abc import Iterable, Iterator, Sequence

from chainsim.checks.money.books import Books
from chainsim.checks.results import all_receipts, transaction_body_of
from chainsim.results.values.acts import AssetTotal
from chainsim.support.text.amounts import unit_of
from nodes.block import Block
from nodes.ledger.limit_use import TRACED_TYPES, Accepted, HolderLimit, limits_of
from nodes.ledger.values.codes import OK


def above_limits(books: Books, chain: Sequence[Block]) -> Iterator[HolderLimit[AssetTotal]]:
    """Yields the limits that are exceeded after the last block of ``chain``.

    ``books`` is the checks' own copy of the balances, which exists even if all validators are down.
    """

    def total(minor: int, asset: str) -> AssetTotal:
        return AssetTotal(asset, unit_of(books.securities[asset].terms), minor)

    for id_, security in sorted(books.securities.items()):
        if not security.terms.rules.limits:
            continue
        balances = [(key[0], minor) for key, minor in books.balances.items() if key[1] == id_]
        limits = limits_of(
            security.terms,
            books.genesis,
            books.parties,
            books.accounts,
            balances,
            total,
            history=lambda _: history_of(chain),
        )
        yield from (limit for limit in limits if limit.is_above)


def history_of(chain: Iterable[Block]) -> Iterator[Accepted]:
    """Yields each successful receipt of some blocks, in the form that ``limits_of`` reads."""
    for block in chain:
        for receipt in all_receipts(block):
            if receipt.code != OK:
                continue
            body = None
            if receipt.type in TRACED_TYPES:
                body = transaction_body_of(block.batch.requests[receipt.index])
            yield Accepted(receipt.type, body, receipt.postings)

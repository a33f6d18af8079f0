"""Compares the branches of a fork: differing transactions and balances, and double spending.

Everything is derived from the receipts in the branches' blocks. ``split`` is the first height at
which the branches have different blocks. A *posting* is one change of a balance in a receipt.
``tree.errors`` has the wrong postings that a ``diverge`` fault injected without any receipt.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import islice

from chainsim.checks.money.books import Books
from chainsim.checks.results import ENVELOPE_CODES
from chainsim.results.history.fork.tree import BlockTree, Hashes
from chainsim.results.history.receipts import receipts_of
from chainsim.results.values.fork import (
    Branch,
    Contrast,
    Differences,
    DisputedBalance,
    DisputedTransaction,
)
from chainsim.results.values.money.valuation import Valuation
from chainsim.support.text.amounts import Units, token_decimals, unit_of
from consensus.messages import Batch
from nodes.block import Block
from nodes.byzantine.coalition import PAYMENTS
from nodes.ledger.conventions.currencies import decimal_places_of
from nodes.ledger.succession import opening_balances
from nodes.ledger.values.receipts import Posting, Receipt
from nodes.ledger.values.records import BalanceKey
from scenarios.plan.probe import user_receipts
from scenarios.schema import Scenario


def differences_of(
    tree: BlockTree, split: int, chains: Mapping[Branch, Hashes], books: Books, scenario: Scenario
) -> Differences | None:
    """Compares the branches up to the greatest height that all of them reached; later blocks have
    no rivals. Returns None if blocks are missing, or if they don't explain the difference."""
    branches = {}
    for branch, chain in chains.items():
        top = max(chain)
        blocks = list(islice(tree.lineage(top, chain[top]), top - split + 1))[::-1]
        if not blocks or blocks[0].header.height != split:
            return None
        branches[branch] = blocks
    rivals = [blocks[0].header for blocks in branches.values()]
    if (
        len({(header.batch_digest, header.receipts_root) for header in rivals}) == 1
        and not tree.errors
    ):
        return None  # the states differ in a way that no posting shows
    # Balances can be computed only if all blocks before the split are known.
    if any(sum(1 for _ in tree.lineage(split - 1, header.parent)) < split - 1 for header in rivals):
        return None
    # Ignore branches that all validators have left, because a short one would limit the comparison.
    with_validators = {branch: blocks for branch, blocks in branches.items() if branch.validators}
    branches = with_validators if len(with_validators) > 1 else branches
    length = min(map(len, branches.values()))
    compared = [blocks[:length] for blocks in branches.values()]
    shared = _balance_changes(tree.lineage(split - 1, rivals[0].parent), tree)
    shared.update(opening_balances(books.genesis))  # now the balances just before the fork
    series = {id_: unit_of(security.terms) for id_, security in books.securities.items()}
    units, valuation = (
        Units(series, token_decimals(books.genesis)),
        Valuation(scenario, books.genesis),
    )
    balances = _balances(shared, [_balance_changes(blocks, tree) for blocks in compared], books)
    return Differences(
        branches=tuple(branch.name for branch in branches),
        height=split + length - 1,
        balances=tuple(sorted(balances, key=lambda balance: -_at_stake(balance, units, valuation))),
        transactions=tuple(_disputed_transactions(compared)),
        later_transactions=tuple(len(_receipts(blocks[length:])) for blocks in branches.values()),
        units=units,
        spent_twice=tuple(_double_spends(shared, compared)),
        first_block=tuple(_contrasts([blocks[0].batch for blocks in compared])),
    )


def _contrasts(batches: Sequence[Batch]) -> Iterator[Contrast]:
    """Yields the respects in which the branches' first batches differ."""
    orders = {tuple(request.digest for request in batch.requests) for batch in batches}
    if len(orders) > 1:
        yield "order" if len(set(map(frozenset, orders))) == 1 else "transactions"
    if len({batch.time_us for batch in batches}) > 1:
        yield "time"
    if len({batch.proposer for batch in batches}) > 1:
        yield "proposer"


def _double_spends(
    shared: Counter[BalanceKey], branches: Iterable[Sequence[Block]]
) -> Iterator[tuple[str, str, int]]:
    """Yields (account, asset, amount) for each overdraft that would arise if the payments of all
    branches were honoured. ``shared`` has the balances before the fork."""
    # A payment that is on several branches counts once, even if it has different request numbers.
    moves = Counter[tuple[str, tuple[Posting, ...]]]()
    for blocks in branches:
        moves |= Counter((receipt.type, receipt.postings) for receipt in receipts_of(blocks))
    remaining = +shared
    for type_, postings in moves.elements():
        # Count all credits, but only the debits of simple payments. Two other debits, such as those
        # of an auction, might be two versions of the same settlement.
        is_payment = type_ in PAYMENTS and len(postings) == 2
        for posting in postings:
            if is_payment or posting.delta > 0:
                remaining[posting.account, posting.asset, posting.partition] += posting.delta
    # Negating a Counter keeps only the negative balances, as positive amounts.
    for (account, asset, _), minor in (-remaining).most_common():
        yield account, asset, minor


def _balance_changes(blocks: Iterable[Block], tree: BlockTree) -> Counter[BalanceKey]:
    changes = Counter[BalanceKey]()
    for block in blocks:
        postings = [posting for receipt in receipts_of([block]) for posting in receipt.postings]
        if error := tree.errors.get(block.header.hash):
            postings.append(error)
        for posting in postings:
            changes[posting.account, posting.asset, posting.partition] += posting.delta
    return changes


def _balances(
    shared: Counter[BalanceKey], changes: Sequence[Counter[BalanceKey]], books: Books
) -> Iterator[DisputedBalance]:
    for key in sorted(set().union(*changes)):
        amounts = tuple(shared[key] + branch_changes[key] for branch_changes in changes)
        if len(set(amounts)) > 1:
            account = books.accounts.get(key[0])
            yield DisputedBalance(*key, account.owner if account else "", amounts)


def _at_stake(balance: DisputedBalance, units: Units, valuation: Valuation) -> Fraction:
    """The size of a difference in major units, of the home currency if the scenario has a rate for
    it. A security counts with its face value."""
    currency = units.series.get(balance.asset, balance.asset)
    worth = valuation.worth(max(balance.amounts) - min(balance.amounts), currency)
    return worth / Fraction(10) ** decimal_places_of(valuation.unit_of(currency), units.decimals)


def _receipts(blocks: Iterable[Block]) -> dict[tuple[str, int, str], Receipt]:
    """The receipt of each transaction by its party, number and type."""
    results: dict[tuple[str, int, str], Receipt] = {}
    for block in blocks:
        for receipt in user_receipts(block):
            key = receipt.client, receipt.number, receipt.type
            # A request can be in two blocks. If its first receipt only rejected the envelope (such
            # as the signature), the request wasn't executed then, so the later receipt counts.
            if key not in results or results[key].code in ENVELOPE_CODES:
                results[key] = receipt
    return results


def _disputed_transactions(branches: Sequence[Sequence[Block]]) -> Iterator[DisputedTransaction]:
    results = [_receipts(blocks) for blocks in branches]
    for key in sorted(set().union(*results)):
        receipts = [branch_results.get(key) for branch_results in results]
        # A receipt's place in its block is no part of its result.
        outcomes = {receipt and (receipt.code, receipt.postings) for receipt in receipts}
        if len(outcomes) > 1:
            yield DisputedTransaction(
                *key, tuple(receipt.code if receipt else None for receipt in receipts)
            )

"""Compares the deals in a run's statements with its balances and its table of settlements."""

from collections import Counter
from collections.abc import Iterator

from chainsim.api.results import Run
from chainsim.chain.browse.statement_values import DealLine

_INCOME = ("coupon", "redemption", "claim")
_UNLISTED = ("credit", "repayment", "tax", "move")
"""The kinds of deal that have no rows in the table of settlements."""


def deals_add_up(run: Run) -> Iterator[str]:
    """Deals lead from each opening balance to the stored one, and reservations to its part."""
    for account in _accounts(run):
        for statement in run.chain.account(account).statements:
            balance = statement.opening.minor
            for line in statement.deals:
                balance += line.change.minor
                is_right = 0 <= balance == line.balance.minor and line.kind != "other"
                yield "" if is_right else f"{line} after {balance}"
            yield "" if balance == statement.closing.minor else f"{account} ends with {balance}"
            if statement.reservations is not None:
                part = statement.partitions.get("reserved")
                total = sum(each.amount.minor for each in statement.reservations)
                yield "" if total == (part.minor if part else 0) else f"{account} reserves {total}"


def deals_agree(run: Run) -> Iterator[str]:
    """Each deal has the kind, parties, asset, quantity, cash and tax of a settled row."""
    owners = {"": None}
    deals: dict[str, tuple[DealLine, set[str | None]]] = {}
    for account in map(run.chain.account, _accounts(run)):
        owners[account.id] = account.owner
        for statement in account.statements:
            for line in statement.deals:
                _, sides = deals.setdefault(line.id, (line, set()))
                # Each side is known only from the other's line, which tests the counterparties.
                sides.add(account.owner if line.kind in ("mint", "burn") else line.counterparty)
    told = Counter[tuple[object, ...]]()
    for line, sides in deals.values():
        amounts = [each.minor if each else 0 for each in (line.quantity, line.cash, line.tax)]
        if line.kind not in _UNLISTED:
            _count(told, line.kind, sides, line.asset, *amounts)
    listed = Counter[tuple[object, ...]]()
    assert run.result is not None
    for row in run.result.measures.tables.settlements.rows:
        if row.settled_us is None or row.kind == "refund":
            continue
        for key, cash in row.amounts.items():
            source, target = row.sides(key)
            if source == target:  # a transfer to the same account changes nothing
                continue
            sides = {owners[source], owners[target]}
            delivery, tax = row.delivery(key), row.payout.taxes.get(key, 0)
            if row.series:
                goods = (delivery.asset, delivery.amount) if delivery else (row.series, 0)
                _count(listed, row.kind, sides, *goods, cash or 0, tax)
            else:
                _count(listed, row.kind, sides, row.currency, cash or 0, 0, tax)
    yield "" if told == listed else f"only told: {told - listed}; only listed: {listed - told}"


def _accounts(run: Run) -> list[str]:
    return sorted({*run.balances["account"], *run.postings["account"]})


def _count(
    totals: Counter[tuple[object, ...]],
    kind: str,
    sides: set[str | None],
    asset: str,
    *amounts: int,
) -> None:
    key = kind, frozenset(sides - {None}), asset
    if kind not in _INCOME:
        totals[*key, *amounts] += 1
        return
    # The table has a row for each holding, and a statement a line for each account that is paid.
    for name, amount in zip(("quantity", "cash", "tax"), amounts, strict=True):
        totals[*key, name] += amount

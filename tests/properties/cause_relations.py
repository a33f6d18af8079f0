"""Compares the causes that a run names with its trace; see ``site_relations`` for the form."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING

from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.custody import is_move

if TYPE_CHECKING:
    from tests.properties.site_relations import Trial


class Ledger:
    """What the blocks of the trace show of moves. An account's id begins with its owner's."""

    def __init__(self, trial: Trial) -> None:
        self.emptied: set[str] = set()
        self.refused: set[str] = set()
        """The accounts that lacked funds after a move had taken from them."""
        self.credited = Counter[tuple[str, str]]()
        """By account and asset: what other transactions brought after that."""
        self.changes = Counter[tuple[str, str]]()
        diverged = {record.node for record in trial.facts.divergences}
        chain = {}
        for node in trial.facts.blocks.keys() - diverged:
            chain |= trial.facts.blocks[node]
        for _, block in sorted(chain.items()):
            for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
                self._follow(tx.decode_body(request.operation), receipt)

    def _follow(self, body, receipt) -> None:
        net = Counter()
        for posting in receipt.postings:
            net[posting.account, posting.asset] += posting.delta
        self.changes.update(net)
        if is_move(body, lambda account: account.partition("/")[0]):
            if receipt.code == "OK":
                self.emptied.add(body.source)
            return
        if receipt.code in ("E_FUNDS", "E_FREE_BAL"):
            self.refused |= self.emptied & set(receipt.detail.split())
        for (account, asset), amount in net.items():
            if amount > 0 and account in self.emptied:
                self.credited[account, asset] += amount


def named_causes(trial: Trial) -> Iterator:
    """Yield the causes in the settlements and in the summary, and those of their delays."""
    causes = [setback.cause for setback in trial.summary.money.setbacks]
    for row in trial.tables.settlements.rows:
        causes += (row.cause, *(other.cause for other in row.comparisons.values()))
    if changes := trial.summary.changes:
        causes += (receipt.cause for receipt in changes.receipts)
        causes += (cause for balance in changes.balances for cause in balance.causes)
    for cause in filter(None, causes):
        yield from filter(None, (cause, cause.delay))


def causes_are_recorded(trial: Trial) -> Iterator[str]:
    """A move that is blamed came before a refusal or a credit on its account, and a step that is
    called unfinished has no result in the trace, or has opened a deal that the ledger may keep."""
    ledger, facts = Ledger(trial), trial.facts
    credited = {account for account, _ in ledger.credited}
    ended = {record.step for record in facts.dropped}
    for row in trial.tables.requests.planned:
        if (row.client, row.number) in facts.answered_us:
            ended.add(row.step)
    is_deal = {"DVP_PROPOSE", "PAYMENT_QUEUE"}.__contains__
    still_open = {
        (row.plan.party, row.type)
        for row in trial.tables.requests.planned
        if row.step not in ended or (row.succeeded and is_deal(row.type))
    }
    roots = [line.root_cause for line in trial.summary.expectations if line.root_cause]
    for cause in (*named_causes(trial), *roots):
        is_recorded = True
        if cause.kind == "move":
            accounts = credited if cause.move.is_credit else ledger.refused
            is_recorded = cause.move.account in accounts
        elif cause.kind == "unfinished":
            is_recorded = (cause.party, cause.type) in still_open
        yield "" if is_recorded else f"the trace doesn't show {cause}"


# The remaining relations need a market of ``overtaken_markets``.


def absent_parties_were_hit(trial: Trial) -> Iterator[str]:
    """Every cause is known, and an absent party is the target of a fault."""
    hit = {node for nodes in trial.facts.hit.values() for node in nodes}
    for cause in named_causes(trial):
        is_right = cause.kind != "unknown" and (cause.kind != "absent" or hit >= {*cause.parties})
        yield "" if is_right else f"{cause}, but the faults hit {sorted(hit)}"


def refusals_after_moves_name_them(trial: Trial) -> Iterator[str]:
    """An account that lacked funds after its move is the cause of a verb and of a settlement."""
    roots = [line.root_cause for line in trial.summary.expectations if line.root_cause]
    of_rows = [row.cause for row in trial.tables.settlements.rows if row.cause]
    for account in Ledger(trial).refused:
        for causes in (roots, of_rows):
            blamed = {cause.move.account for cause in causes if cause.move}
            yield "" if account in blamed else f"{account} is not among {causes}"


def credits_after_moves_warn(trial: Trial) -> Iterator[str]:
    """The verbs warn of exactly the holdings that were credited after their moves."""
    warned = set()
    for line in trial.summary.expectations:
        for remark in line.warnings:
            if remark.kind == "old-account":
                words = remark.text.replace(",", "").split()
                account = next(word for word in words if "/" in word)
                warned.add((account, words[3] if words[2] == "of" else words[1]))
    credited = set(Ledger(trial).credited)
    if warned or credited:
        yield "" if warned == credited else f"warned of {warned}, but credited {credited}"


def stranded_holdings_are_the_difference(trial: Trial) -> Iterator[str]:
    """After the move of all its customers, only the faults can leave anything at a revoked firm."""
    steps = trial.market["steps"]
    is_left = any(step.get("move") == "east" for step in steps) and "revoke" in steps[-1]
    if not is_left or trial.summary.beside is None:
        return
    holdings = Ledger(trial).changes
    for (account, asset, _), amount in trial.context.opening.items():
        holdings[account, asset] += amount
    kept = Counter()
    for (account, asset), amount in holdings.items():
        if account in ("fund/cash", "saver/cash"):
            kept[asset] += amount
    firms = trial.summary.highlights.stranded_by_faults or ()
    told = {total.asset: total.amount for firm in firms for total in firm.holdings}
    if told or +kept:
        yield "" if told == +kept else f"{told} is stranded, but the accounts have {+kept}"

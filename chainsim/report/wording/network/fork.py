"""Describes a fork of the chain, for the top of a run's summary and report.

The text says which validators hold each *branch* (one of the conflicting chains), which are proven
guilty, and which balances differ between the branches. ``fork.culprits`` are the validators whose
signed votes prove that they caused the fork. The argument ``cheats`` has those with signed proof of
any misbehaviour, and ``name`` turns an id into a display name.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.results.values.fork import Branch, Differences, Fork
from chainsim.results.values.summary import NodeLine, RunSummary
from chainsim.results.wording.branches import (
    MAX_NAMED,
    Name,
    few_names,
    fork_headline,
    scope_with_holders,
)
from chainsim.support.text.moments import Clock
from chainsim.support.text.prose import join_with_and, sentences, spell_count
from chainsim.support.text.quantities import plural
from chainsim.trace.unsafe_quorum import NOT_GUILTY

MAX_BALANCES: Final = 6
"""The number of balances that fit on a terminal's first screen below the branches."""

_WITHOUT_CULPRITS: Final = {
    "done": "the honest validators' logs prove no validator guilty of the fork",
    "no-logs": "the culprits are unknown until the command chainsim forensics has sought them",
    "no-forensics": "this protocol has no forensics, so no validator can be proven guilty",
    "diverged": "a software bug explains the difference, so no validator is guilty of it",
}
"""The reason why no culprit is named, for each result of the search for them (``Fork.inquiry``)."""
_CONTRASTS: Final = {"order": "order of transactions", "time": "timestamp"}
"""Readable names for the ways in which two versions of a block can differ."""


class ForkAccount(NamedTuple):
    """The texts with which every output of a forked run begins, in the order of the fields."""

    heading: str
    trunk: str
    """The last block that the branches share."""
    branches: tuple[str, ...]
    """A line for each branch, with its height and its validators."""
    findings: tuple[str, ...]
    """A paragraph each on the validators without a branch, on guilt, and on the money in doubt."""
    balances: tuple[tuple[str, ...], ...]
    """The headings and rows of the table of the largest differences; empty if there are none."""
    remarks: str
    """Sentences on the transactions that differ, and on which branch the run's figures describe."""


def describe_fork(
    fork: Fork, clock: Clock, cheats: Sequence[str], *, has_assets: bool, name: Name = str
) -> ForkAccount:
    """Returns all the texts on a fork. Money is mentioned only if the run ``has_assets``."""
    differences = fork.differences
    state = f"honest nodes hold {spell_count(fork.ledgers)} different ledgers"
    if fork.ledgers < 2:
        state = "the honest nodes have since left all but one of its branches"
    trunk = f"block {fork.height - 1:,}" if fork.height > 1 else "genesis"
    doubt = _disputed_money_clauses(fork, name) if has_assets else ()
    remarks = list(_transaction_clauses(differences, fork)) if differences else []
    if has_assets:
        remarks.append(f"the figures of money were measured {scope_with_holders(fork, name)}")
    remarks.append("the figures of service count all branches together")
    findings = map(sentences, (_unplaced(fork, cheats, name), guilt(fork, cheats, name), doubt))
    return ForkAccount(
        heading=sentences([f"at {clock.at(fork.at_us)}, {fork_headline(fork)}: {state}"]),
        trunk=trunk if differences else "...",
        branches=tuple(_describe_branch(branch, name) for branch in fork.branches),
        findings=tuple(filter(None, findings)),
        balances=tuple(_disputed_balance_rows(differences)) if differences else (),
        remarks=sentences(remarks),
    )


def side(summary: RunSummary, node: NodeLine) -> str:
    """Returns a node's status after a fork, such as ``on branch A``; empty without a fork. It is
    shown because heights on different branches don't tell who has caught up."""
    fork, down = summary.fork, "" if node.up else f", {node.standing or 'down'}"
    if node.untraced or not (fork or summary.has_unrecorded_fork):
        return ""
    if not fork:
        return f"branch not recorded{down}"
    for branch in fork.branches:
        if node.id in branch.validators:
            return f"on branch {branch.name}{down}"
    if node.id in fork.on_no_branch:
        return f"on no branch{down}"
    return f"proven guilty{down}" if node.id in fork.culprits else f"not compared{down}"


def _describe_branch(branch: Branch, name: Name) -> str:
    groups = {
        "held": [node for node in branch.validators if node not in branch.behind],
        "held in part": branch.behind,
        "abandoned": branch.abandoned_by,
    }
    holders = (f"{verb} by {few_names(ids, name)}" for verb, ids in groups.items() if ids)
    return f"branch {branch.name}, up to block {branch.height:,}: {'; '.join(holders)}"


def _unplaced(fork: Fork, cheats: Sequence[str], name: Name) -> Iterator[str]:
    """Yields clauses on the validators that are assigned to no branch."""
    if fork.on_no_branch:
        yield f"on no branch: {few_names(fork.on_no_branch, name)}, whose blocks fit more than one"
    if unproven := [id_ for id_ in fork.not_compared if id_ not in (*fork.culprits, *cheats)]:
        yield f"the branches leave out {few_names(unproven, name)}, which can't be relied on"


def guilt(fork: Fork, cheats: Sequence[str], name: Name) -> Iterator[str]:
    """Yields the clauses on who is proven guilty of the fork, or on why no validator is."""
    if fork.unsafe_quorum:
        yield fork.unsafe_quorum.explanation
    if fork.culprits:
        yield f"signed votes prove {few_names(fork.culprits, name)} guilty of the fork"
    elif fork.unsafe_quorum:
        yield NOT_GUILTY
    else:
        yield _WITHOUT_CULPRITS[fork.inquiry]
    # Byzantine validators are ``not_compared``. Any other culprit is honest, and signed by mistake.
    if not set(fork.culprits).issubset(fork.not_compared):
        yield "a proof shows no intent: a restart can make a validator forget its votes"
    if others := [id_ for id_ in cheats if id_ not in fork.culprits]:
        yield f"other signed messages prove that {few_names(others, name)} cheated"


def _disputed_money_clauses(fork: Fork, name: Name) -> Iterator[str]:
    if fork.differences is None:
        yield "the recorded blocks don't show which balances differ"
        return
    balances, when = fork.differences.balances, f"as of block {fork.differences.height:,}"
    if any(branch.height > fork.differences.height for branch in fork.branches):
        when += ", where the shortest compared branch ends"
    if not balances:
        yield f"no balance differs {when}"
        return
    for account, asset, minor in fork.differences.spent_twice[:MAX_NAMED]:
        amount = fork.differences.units.text(minor, asset)
        yield f"{amount} of {account} was spent twice, in different payments on the branches"
    owners = few_names((balance.owner or balance.account for balance in balances), name)
    yield f"the holdings of {owners} {'are' if fork.ledgers > 1 else 'were'} in doubt"
    has_more = len(balances) > MAX_BALANCES
    largest = f"; these are the {spell_count(MAX_BALANCES)} largest" if has_more else ""
    yield f"the branches disagree on {plural(len(balances), 'balance')} {when}{largest}"


def _disputed_balance_rows(differences: Differences) -> Iterator[tuple[str, ...]]:
    if differences.balances:
        yield ("account", *(f"on branch {name}" for name in differences.branches))
    for balance in differences.balances[:MAX_BALANCES]:
        partition = "" if balance.partition == "free" else f" ({balance.partition})"
        amounts = (differences.units.text(minor, balance.asset) for minor in balance.amounts)
        yield (balance.account + partition, *amounts)


def block_contrast_clauses(differences: Differences, fork: Fork) -> Iterator[str]:
    """Yields a clause on how the first conflicting blocks differ, if all balances agree."""
    if differences.first_block and not differences.balances:
        what = join_with_and([_CONTRASTS.get(aspect, aspect) for aspect in differences.first_block])
        yield f"the versions of block {fork.height:,} differ in their {what}"


def _transaction_clauses(differences: Differences, fork: Fork) -> Iterator[str]:
    """Yields clauses on the transactions whose presence or result differs between branches."""
    up_to, disputed = f"up to block {differences.height:,}", differences.transactions
    if not disputed:
        is_reordered = differences.balances and fork.inquiry != "diverged"
        order = ", but in another order or in other blocks" if is_reordered else ""
        yield f"{up_to}, the branches have the same transactions{order}"
        yield from block_contrast_clauses(differences, fork)
    # ``codes`` has a transaction's result on each branch, or None where it is missing.
    if lacking := sum(None in transaction.codes for transaction in disputed):
        yield f"{up_to}, {plural(lacking, 'transaction')} did not reach every branch"
    if changed := len(disputed) - lacking:
        yield f"the result of {plural(changed, 'transaction')} depends on the branch"
    for name, count in zip(differences.branches, differences.later_transactions, strict=True):
        if count:
            yield f"branch {name} has {plural(count, 'later transaction')}, not compared"

"""Relations between the chain of a forked run and the ledgers that its validators held."""

from collections.abc import Iterator

from chainsim.checks.context import CheckContext
from chainsim.results.figures.run_result import RunResult
from nodes.ledger.execution import Ledger
from tests.properties.fork_relations import Ledgers, conflict

CHAIN_RELATIONS = (
    "the chain of a fork is one validator's ledger",
    "the chain reaches the greatest honest height",
    "the chain replays from genesis",
    "it also replays if the fork outlasts two checkpoints",
    "a fork fails no check of the chain",
    "the measured branch is that of the chain",
    "the successful requests are those of the chain",
)
CHAIN_CHECKS = ("exactly-once", "replay-from-genesis", "validity")
"""With the checks of money, these must pass on any branch."""


def judge_chain(result: RunResult, ledgers: Ledgers, context: CheckContext) -> dict[str, list[str]]:
    """For each relation, an entry if it applies: an empty string if it holds, or else the fork."""
    cases: dict[str, list[str]] = {relation: [] for relation in CHAIN_RELATIONS}
    fork = result.fork
    if fork and fork.inquiry != "diverged" and fork.at_us <= result.virtual_time_us:
        for relation, holds in _verdicts(result, ledgers, context):
            cases[relation].append("" if holds else str(fork.branches))
    return cases


def _verdicts(
    result: RunResult, ledgers: Ledgers, context: CheckContext
) -> Iterator[tuple[str, bool]]:
    one, longest, replays, outlasts, lawful, named, successful = CHAIN_RELATIONS
    fork = result.fork
    assert fork is not None
    chain = {block.header.height: block.header.hash for block in result.chain}
    held = [ledger for node, ledger in ledgers.ever if node in context.honest]
    yield one, chain in held
    yield longest, len(chain) == max(map(max, held))
    is_replayed = _replays(result, context)
    yield replays, is_replayed
    if len(chain) >= fork.height + 2 * context.parameters.checkpoint_interval:
        yield outlasts, is_replayed
    yield (
        lawful,
        all(it.ok for it in result.checks if it.kind == "money" or it.name in CHAIN_CHECKS),
    )
    for branch in fork.branches:
        for node in branch.validators:
            yield named, (branch.name in fork.measured) != conflict(chain, ledgers.now[node])
    accepted = set()
    for block in result.chain:
        pairs = zip(block.batch.requests, block.receipts, strict=True)
        accepted.update(request.digest for request, receipt in pairs if receipt.code == "OK")
    rows = result.measures.tables.requests.rows
    yield successful, all(row.succeeded == (row.digest in accepted) for row in rows)


def _replays(result: RunResult, context: CheckContext) -> bool:
    assert context.genesis is not None
    ledger, time_us = Ledger(context.genesis, None, context.verifier, context.protocol), 0
    for height, block in enumerate(result.chain, 1):
        outcome = ledger.execute_block(height, time_us, block.batch)
        if (outcome.state_root, outcome.receipts) != (block.header.state_root, block.receipts):
            return False
        time_us = outcome.time_us
    return True

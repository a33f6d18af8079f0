"""Finds the changes of the validator set that depended on the signatures of Byzantine validators.

A quorum of validators must sign each VALIDATOR_UPDATE. A Byzantine coalition can therefore block
one by not signing, or tip one by signing. The run's summary lists both cases.
"""

from collections.abc import Iterator

from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.highlights import MembershipVote
from chainsim.results.values.spans import NEVER_US
from consensus.types import quorum_size
from nodes.ledger.transactions import ValidatorUpdate, decode


def contested_votes(result: RunResult) -> Iterator[MembershipVote]:
    """Yield each planned VALIDATOR_UPDATE that a coalition refused to sign, or that the ledger
    would have refused without the signatures of Byzantine validators."""
    history = result.measures.history
    for row in result.measures.tables.requests.planned:
        step = row.plan
        if step is None or step.type != "VALIDATOR_UPDATE" or row.sent_us is None:
            continue
        transaction = decode(step.operation)
        if transaction is None or not isinstance(transaction.body, ValidatorUpdate):
            continue
        # The ledger counts the validators of the block that executes the request.
        committee = history.epochs.at(row.position[0] if row.position else result.height + 1)
        signed = {step.party, *step.cosigners, *transaction.approvers}
        signers = [id_ for id_ in committee.ids if id_ in signed]
        byzantine = _byzantine_at(result, row.sent_us)
        vote = MembershipVote(
            at_us=row.sent_us,
            change=transaction.body.change,
            validator=transaction.body.validator,
            signatures=len(signers),
            needed=quorum_size(committee.n),
            byzantine=tuple(id_ for id_ in signers if id_ in byzantine),
            refusers=step.opposition.refusers if step.opposition else (),
            code=row.chain_code,
        )
        if vote.refusers or vote.needed_byzantine:
            yield vote


def _byzantine_at(result: RunResult, at_us: int) -> set[str]:
    nodes: set[str] = set()
    for fault in result.faults:
        if fault.kind == "byzantine" and fault.from_us <= at_us < (fault.until_us or NEVER_US):
            nodes.update(fault.nodes)
    return nodes

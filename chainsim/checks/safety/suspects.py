"""Finds and names the method that is to blame when a chain with contracts has two results.

A *suspect* is a request that ran a contract's code: a call, the opening of a day, or an order that
ended a hold. No receipt shows a run of ``on_transfer``, so a request is blamed for that only if a
trial proves it.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.results import label, transaction_body_of
from chainsim.checks.safety.contract_answers import Answers
from consensus.errors import Nondeterminism
from consensus.messages import Batch
from nodes.block import Block
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.servicing.days import DayOpen
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.ledger.values.contract_records import ENDED_HOLD, EndedHold, notes_in

SUSPECTS_SHOWN: Final = 3


class Suspect(NamedTuple):
    """A contract's method, and the index of the request that ran it."""

    position: int
    program: ContractProgram
    method: str


class Culprit(NamedTuple):
    """A contract's method that has given two results."""

    program: ContractProgram
    method: str
    subject: str
    """Names the call, invariant or figure in a sentence."""

    def error(self, occasion: str, remedy: str) -> Nondeterminism:
        """The error that ends the run. ``occasion`` says when the second result came about."""
        return Nondeterminism(
            f"The contract {self.program.code} is not deterministic: {self.subject} gave another "
            f"result {occasion}. {remedy}.\n  {self.program.place_of(self.method)}"
        )


def culprit_in(
    block: Block,
    programs: Mapping[str, ContractProgram],
    varies: Callable[[Batch], bool],
    last: int,
) -> Culprit | None:
    """The first call of a block that gives two results; None if no contract ran in time for that.

    ``varies`` tries out whether a beginning of the block's batch gives two results. That is needed
    because a call that only writes another row has the same receipt. ``last`` is the index of the
    first receipt that is known to differ, or else the number of receipts.
    """

    def varies_up_to(suspect: Suspect) -> bool:
        return varies(replace(block.batch, requests=block.batch.requests[: suspect.position + 1]))

    suspects = [suspect for suspect in _suspects(block, programs) if suspect.position <= last]
    first = bisect_left(suspects, True, key=varies_up_to)
    if first < len(suspects):
        suspects = [each for each in suspects if each.position == suspects[first].position]
    else:
        suspects = [each for each in suspects if each.method != "on_transfer"]
        if not suspects:
            return None
        if suspects[-1].position == last:
            suspects = [each for each in suspects if each.position == last]
    names = " or ".join(_name(suspect, block) for suspect in suspects[:SUSPECTS_SHOWN])
    if len(suspects) > SUSPECTS_SHOWN:
        names += " or a later call"
    _, program, method = suspects[0]
    return Culprit(program, method, f"in block {block.header.height:,}, {names}")


def culprit_among(
    programs: Mapping[str, ContractProgram], one: Answers, other: Answers
) -> Culprit | None:
    """The first invariant or figure that has given two answers, if any."""
    for question, answer in one.items():
        if other.get(question) != answer:
            role, id_, method = question
            return Culprit(programs[id_], method, f"the {role} {id_}.{method}")
    return None


def _suspects(block: Block, programs: Mapping[str, ContractProgram]) -> list[Suspect]:
    suspects = []
    for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
        body = transaction_body_of(request)
        if isinstance(body, ContractCall) and (program := programs.get(body.contract)):
            if body.method in marked_methods(program.kind, "call"):
                suspects.append(Suspect(receipt.index, program, body.method))
        elif isinstance(body, DayOpen):
            daily = (each for each in programs.values() if each.has_hook("on_day"))
            suspects += [Suspect(receipt.index, program, "on_day") for program in daily]
        elif ended := notes_in(receipt.data, ENDED_HOLD, EndedHold):
            suspects.append(Suspect(receipt.index, programs[ended[0].contract], "on_hold_ended"))
        if not isinstance(body, ContractCall):
            # Any request may move a series, if only by letting a queued trade settle.
            judges = (each for each in programs.values() if each.has_hook("on_transfer"))
            suspects += (Suspect(receipt.index, each, "on_transfer") for each in judges)
    return suspects


def _name(suspect: Suspect, block: Block) -> str:
    receipt = block.receipts[suspect.position]
    return f"{suspect.program.id}.{suspect.method} ({label(receipt)})"

"""Asks the invariants and figures of contracts, so that two executions can be compared."""

from collections.abc import Mapping
from typing import NamedTuple

from chainsim.support.guard import EndlessLoop
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.program import ContractProgram, marked_methods


class Question(NamedTuple):
    """An invariant or a figure."""

    role: str
    contract: str
    method: str


type Answers = dict[Question, str]
"""The text of each value. The name of an exception stands for a value, and is not judged here."""


def answers_of(programs: Mapping[str, ContractProgram], state: TxContext) -> Answers:
    """Asks each invariant and figure of the contracts. Raises ``EndlessLoop``."""
    answers = {}
    for id_, program in programs.items():
        for role in ("invariant", "figure"):
            for method in marked_methods(program.kind, role):
                try:
                    value = program.ask(state, method)
                    answer = repr(bool(value) if role == "invariant" else value)
                except EndlessLoop:
                    raise
                except Exception as error:  # The user's code may raise anything.
                    answer = type(error).__name__
                answers[Question(role, id_, method)] = answer
    return answers

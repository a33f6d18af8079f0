"""Says where a ledger forked, and on which of its branches a run was measured.

A *branch* is one of the conflicting chains after a fork. The figures of money follow only one of
them, so outputs must say which.
"""

from collections.abc import Callable, Iterable
from typing import Final

from chainsim.results.values.fork import Fork
from chainsim.support.text.prose import abridge_list, join_with_and

MAX_NAMED: Final = 8
"""The number of validators or owners that a sentence names; it counts the others."""
Name = Callable[[str], str]
"""Gives the display name of an id."""


def fork_headline(fork: Fork) -> str:
    """The clause with which a forked run's verdict begins."""
    # If blocks are missing, an earlier conflict may be among them.
    return f"the ledger forked {'at' if fork.differences else 'by'} block {fork.height:,}"


def scope(fork: Fork) -> str:
    """Says where the run's figures of money were measured, as in ``on branch A``."""
    if fork.inquiry == "diverged" and not fork.measured:
        return "as correct software would have it"
    if len(fork.measured) > 1:
        return f"on a mix of branches {join_with_and(list(fork.measured))}"
    return f"on branch {fork.measured[0]}" if fork.measured else "before the fork"


def scope_with_holders(fork: Fork, name: Name = str) -> str:
    """Like ``scope``, but also says whose ledger that is, and whose it is not."""
    words = scope(fork)
    measured = [branch for branch in fork.branches if branch.name in fork.measured]
    if not measured:
        return words
    if len(measured) > 1:
        return f"{words}, which no validator holds"
    if holders := measured[0].validators:
        words += f", the ledger of {few_names(holders, name)}"
    else:
        words += ", which no honest validator holds any more"
    return f"{words}; that leaves out {few_names(fork.left_out, name)}" if fork.left_out else words


def few_names(ids: Iterable[str], name: Name) -> str:
    """Lists up to ``MAX_NAMED`` names."""
    return join_with_and(abridge_list([name(id_) for id_ in dict.fromkeys(ids)], MAX_NAMED))

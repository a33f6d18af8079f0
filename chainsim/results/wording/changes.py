"""Puts into words why a run differs from the same run without faults.

The summary and the stored tables use these clauses, such as "bank-a was absent". A *step* is a
planned transaction. An *entry node* is one through which a party sends its transactions.

A *move* is an investor's change of custodian, which empties the old accounts. If a fault delays a
sale out of such an account, the move may *overtake* it, and the sale then fails.
"""

from collections.abc import Mapping
from typing import Final

from chainsim.results.values.changes import Cause, Kind, Overtake
from chainsim.support.text.names import NODES_NAMED, names
from chainsim.support.text.prose import first_few, join_with_and

_CAUSES: Final[dict[Kind, str]] = {
    "deadline": "{type} of {party} missed a deadline",
    "absent": "{party} {was} absent",
    "race": "{type} of {party} raced with other steps",
    "unfinished": "{type} of {party} is unfinished",
    "fault": "a fault's own transaction, {type} of {party}",
    "unknown": "unknown",
    "outage": "the network was out",
    "clock": "the clock of the leader {party} was wrong",
    "slow": "the network was slow",
    "reordered": "the leader {party} reordered transactions",
}
_IN_OUTAGE: Final[dict[Kind, str]] = {
    "deadline": "a deadline passed in an outage",
    "race": "steps raced after an outage",
    "unfinished": "{type} of {party} is unfinished because of an outage",
}
"""Replacements for the clauses above if an outage is behind the cause. They blame no party."""


def cause(root: Cause) -> str:
    """Describe a root cause in a clause, such as ``bank-a was absent``."""
    return brief_cause(root) + outage_suffix(root)


def outage_suffix(root: Cause) -> str:
    """The description of a cause's outage in parentheses, to append to its clause; else empty."""
    return f" ({root.outage})" if root.outage else ""


def brief_cause(root: Cause) -> str:
    """A cause as a clause, without the description of its outage."""
    if root.move:
        delay = f" while {brief_cause(root.delay)}" if root.delay else ""
        return f"{move_name(root.move)} {_effect_of(root.move)}{delay}"
    clause = "{censor} censored {party}" if root.censor else _CAUSES[root.kind]
    if root.is_faked:  # Byzantine validators told the client that it had succeeded
        clause = "{type} of {party} was falsely confirmed and never executed"
    if root.entry_nodes and not root.censor:
        clause = "{party} {was} absent while the {entry}"
    if root.outage and root.kind == "absent":
        clause += ", and then the network was out"
    elif root.outage:
        clause = _IN_OUTAGE.get(root.kind, clause)
    parties = list(root.parties)
    return clause.format(
        type=root.type,
        party=names(parties) if len(parties) > NODES_NAMED else join_with_and(parties),
        was="were" if len(parties) > 1 else "was",
        censor="a coalition" if root.by_coalition else root.censor,
        entry=entry_failure(dict(root.entry_nodes or ())),
    )


def move_name(move: Overtake) -> str:
    """Name a move, as in ``the move of east to west``."""
    return f"the move of {move.subject} to {move.to}"


def _effect_of(move: Overtake) -> str:
    if not move.deal:
        return f"had emptied {move.account}"
    return f"overtook {'an' if move.deal[0] in 'aeiou' else 'a'} {move.deal}"


def lack_of_funds_clause(move: Overtake, when: str) -> str:
    """A clause on why a step lacked its funds after a move, which took place at ``when``."""
    if not move.is_credit:
        return f"{move_name(move)} had emptied {move.account} at {when}"
    overtaken = f"an earlier {move.deal}, which {move_name(move)} overtook at {when}"
    return f"{overtaken}, had delivered to the old account {move.account}"


def entry_failure(states: Mapping[str, str], *, is_present: bool = False) -> str:
    """Describe failed entry nodes, given the state of each: ``entry node (v2) was down``."""
    noun, verb = ("nodes", "were") if len(states) > 1 else ("node", "was")
    if is_present:
        verb = "are" if len(states) > 1 else "is"
    how = " or ".join(dict.fromkeys(states.values()))
    return f"entry {noun} ({join_with_and(first_few(states))}) {verb} {how}"

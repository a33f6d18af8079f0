"""Says in plain words what a comparison's table only counts or names: attacks and protocols."""

from collections.abc import Sequence
from typing import Final

from chainsim.studies.attack.values import Aim
from chainsim.studies.designs.memo.profiles import protocol_title
from chainsim.studies.designs.values import OpenAttacks, Profile, QuestionRow
from chainsim.support.text.prose import join_with_and

GOAL_WORDS: Final[dict[str, str]] = {
    Aim.HALT: "halt the ledger",
    Aim.VETO_FREEZE: "block a freeze",
    Aim.DELAY_FREEZE: "delay a freeze",
    Aim.VETO_BID: "block a rival's bid",
    Aim.SPEND_TWICE: "spend money twice",
    Aim.FAKE_PAYMENT: "fake a payment",
    Aim.SURVIVE_VOTE: "keep a seat when voted out",
    Aim.SURVIVE_REVOCATION: "keep a seat without a licence",
    Aim.EXPEL: "expel another member",
    Aim.FORGE: "steal by forgery",
}
"""The goals of ``chainsim attack``, for a reader who hasn't seen that command's explanations."""
_TOLERANCES: Final = {
    "pbft": "withstands dishonest seats if they are fewer than a third",
    "qbft": "withstands dishonest seats if they are fewer than a third",
    "raft": "withstands no dishonest seat",
}


def open_attacks(row: QuestionRow, labels: Sequence[str]) -> str:
    """A clause that names each attack which isn't ruled out once, with the designs in which it
    isn't; empty if all are ruled out."""
    designs_of: dict[str, list[str]] = {goal: [] for goal in Aim}
    for label, cell in zip(labels, row.cells, strict=True):
        assert isinstance(cell.value, OpenAttacks)
        for goal in cell.value.goals:
            designs_of[goal].append(label)
    goals_in: dict[tuple[str, ...], list[str]] = {}
    for goal, designs in designs_of.items():
        if designs:
            goals_in.setdefault(tuple(designs), []).append(GOAL_WORDS[goal])
    clauses: list[str] = []
    for group in sorted(goals_in, key=len, reverse=True):
        where = "every design" if len(group) == len(labels) else join_with_and(list(group))
        also = " also" if clauses and tuple(labels) in goals_in else ","
        clauses.append(f"in {where}{also} to {join_with_and(goals_in[group])}")
    return f"the attacks not ruled out: {'; '.join(clauses)}" if clauses else ""


def protocol_sentences(designs: Sequence[Profile]) -> list[str]:
    """A sentence on what each of the designs' protocols withstands, if that is known."""
    protocols = dict.fromkeys(design.protocol for design in designs)
    known = [protocol for protocol in protocols if protocol in _TOLERANCES]
    return [f"{protocol_title(protocol)} {_TOLERANCES[protocol]}." for protocol in known]

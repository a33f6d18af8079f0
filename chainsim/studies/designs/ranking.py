"""Marks the best answers in each row of a comparison, and says which design is best at what.

There is no score: rows are never weighed against each other.
"""

from collections.abc import Sequence
from typing import Final, assert_never

from msgspec.structs import replace

from chainsim.studies.designs.values import (
    Cell,
    Chance,
    Comparison,
    FatalCities,
    Finality,
    Finding,
    Institutions,
    Loss,
    OpenAttacks,
    Question,
    StateAlone,
    Threat,
    WorstLoss,
    YearlyDowntime,
)

TIE_PERCENT: Final = 5
"""A figure that is at most this much worse than the best is as good."""


def with_best_marked[F: Finding](cells: Sequence[Cell[F]]) -> tuple[Cell[F], ...]:
    """The cells of one row, with ``is_best`` set."""
    costs = {column: _costs(cell.value) for column, cell in enumerate(cells)}
    for criterion in range(len(costs[0])):
        lowest = min(own[criterion] for own in costs.values())
        limit = lowest + abs(lowest) * TIE_PERCENT / 100
        costs = {column: own for column, own in costs.items() if own[criterion] <= limit}
    return tuple(replace(cell, is_best=column in costs) for column, cell in enumerate(cells))


def _costs(finding: Finding) -> tuple[float, ...]:
    """The figures by which a finding is judged. Less is better, and a later figure decides only
    between findings that tie in the earlier ones."""
    match finding:
        case StateAlone():
            return (not finding.is_possible,)
        case Institutions():
            return (-finding.count,)
        case Threat():
            return (finding.chance is not Chance.NO,)
        case OpenAttacks():
            return (len(finding.goals),)
        case FatalCities():
            return sum(halt.halt_us for halt in finding.halts), len(finding.halts)
        case YearlyDowntime():
            return (finding.hours,)
        case WorstLoss():
            return (finding.amount,)
        case Finality():
            return (finding.median_us,)
        case Loss():
            # Money that never settles is worse than any that is late.
            return finding.failed, finding.late
        case _:
            assert_never(finding)


def unproven_winners(cells: Sequence[Cell[Finding]]) -> list[int]:
    """The columns that are marked as best by a mere lower bound, at the cost of an exact figure."""
    bounds = [
        column
        for column, cell in enumerate(cells)
        if isinstance(cell.value, YearlyDowntime | Finality) and cell.value.at_least
    ]
    if all(cell.is_best for column, cell in enumerate(cells) if column not in bounds):
        return []
    return [column for column in bounds if cells[column].is_best]


def strengths(comparison: Comparison) -> dict[tuple[int, ...], list[Question]]:
    """The questions without a tie, by the columns of their winners; the most questions first."""
    questions: dict[tuple[int, ...], list[Question]] = {}
    for row in comparison.rows:
        if not row.is_tie:
            winners = tuple(column for column, cell in enumerate(row.cells) if cell.is_best)
            questions.setdefault(winners, []).append(row.question)
    return dict(sorted(questions.items(), key=lambda item: -len(item[1])))

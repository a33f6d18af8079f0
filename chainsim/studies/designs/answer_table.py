"""Collects the rows of a comparison as they are finished, and the reasons for those left out."""

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.ranking import unproven_winners, with_best_marked
from chainsim.studies.designs.values import Cell, Finding, LeftOut, Question, QuestionRow, Reason
from chainsim.support.exit_codes import Refused
from scenarios.schema import Scenario


class AnswerTable:
    """The results so far. A question is *open* until it has a row or is left out."""

    def __init__(self, designs: Sequence[LoadedDesign]) -> None:
        self._designs: Final = designs
        self._rows: Final[dict[Question, QuestionRow]] = {}
        self._left_out: Final[list[LeftOut]] = []
        self.on_row: Callable[[QuestionRow], None] = lambda _row: None

    def is_open(self, question: Question) -> bool:
        is_left_out = any(question in left.questions for left in self._left_out)
        return not is_left_out and question not in self._rows

    def answer(self, question: Question, cells: Iterable[Cell[Finding]]) -> None:
        """Add the row of an open question, with a cell for each design."""
        assert self.is_open(question)
        row = QuestionRow(question, with_best_marked(list(cells)))
        if columns := unproven_winners(row.cells):
            labels = tuple(self._designs[column].label for column in columns)
            self.leave_out(LeftOut((question,), Reason.LOWER_BOUND, labels))
            return
        self._rows[question] = row
        self.on_row(row)

    def leave_out(self, left: LeftOut) -> None:
        """Leave out the questions and faults that aren't left out for an earlier reason."""
        earlier = {fault for other in self._left_out for fault in other.faults}
        faults = tuple(fault for fault in left.faults if fault not in earlier)
        questions = tuple(filter(self.is_open, left.questions))
        if questions or faults:
            self._left_out.append(replace(left, questions=questions, faults=faults))

    def require(self, holds: Callable[[Scenario], object], otherwise: LeftOut) -> bool:
        """Whether a condition holds for all designs. If not, apply ``otherwise``."""
        labels = tuple(design.label for design in self._designs if not holds(design.scenario))
        if labels:
            self.leave_out(replace(otherwise, designs=labels))
        return not labels

    def prepare[T](
        self, questions: Collection[Question], make: Callable[[LoadedDesign], T]
    ) -> list[T]:
        """Call ``make`` for each design, if any of the ``questions`` is open. If it refuses a
        design, they are left out. The result is empty unless they are to be answered."""
        if not any(map(self.is_open, questions)):
            return []
        prepared: list[T] = []
        refusals: dict[str, str] = {}
        for design in self._designs:
            try:
                prepared.append(make(design))
            except Refused as error:
                refusals[design.label] = str(error)
        if refusals:
            refusal = refusals[min(refusals)]  # the same in any order of the designs
            self.leave_out(LeftOut(tuple(questions), Reason.REFUSED, tuple(refusals), refusal))
            return []
        return prepared

    def rows(self) -> tuple[QuestionRow, ...]:
        return tuple(self._rows[question] for question in Question if question in self._rows)

    def left_out(self, unfinished_faults: Sequence[str]) -> tuple[LeftOut, ...]:
        """The questions that are left out. Any that is still open counts as interrupted."""
        questions = tuple(filter(self.is_open, Question))
        if not questions and not unfinished_faults:
            return tuple(self._left_out)
        interrupted = LeftOut(questions, Reason.INTERRUPTED, faults=tuple(unfinished_faults))
        return *self._left_out, interrupted

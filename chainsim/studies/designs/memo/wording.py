"""``Memo``: the verdict, the tables and the notes of a comparison of designs, in words.

The terminal and the page show the same ``TableRow`` objects. A row is a *tie* if no design's answer
is over 5 % better than another's. The *private members* hold the seats that are not the state's.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from chainsim.report.wording.names import city_name
from chainsim.report.wording.settlements.money import usd_rates
from chainsim.studies.designs.memo.answers import QUESTIONS, Answer, LossWords, answer_of
from chainsim.studies.designs.memo.explanations import open_attacks, protocol_sentences
from chainsim.studies.designs.memo.profiles import descriptions
from chainsim.studies.designs.ranking import strengths
from chainsim.studies.designs.values import (
    Cell,
    Comparison,
    LeftOut,
    Loss,
    Profile,
    Question,
    QuestionRow,
    Reason,
    SharedOutage,
    WorstLoss,
)
from chainsim.support.text.prose import collapse_spaces, first_few, join_with_and, sentences
from chainsim.support.text.quantities import long_duration, plural
from nodes.ledger.conventions.currencies import USD

LEGEND: Final = "the best, within 5 %"
MAX_CITY_ROWS: Final = 8
"""The most losses of a city that the page lists: enough for two worst ones of four designs."""
ATTACKS: Final = (
    Question.CAN_HALT,
    Question.CAN_BLOCK_FREEZE,
    Question.CAN_BLOCK_REMOVAL,
    Question.OPEN_ATTACKS,
)
_SUBJECTS: Final = {
    Question.STATE_ALONE: "the state's independence",
    Question.FEWEST_TO_HALT: "who can halt it",
    Question.FEWEST_TO_FORK: "who can spend money twice",
    **dict.fromkeys(ATTACKS, "attacks"),
    Question.FATAL_CITIES: "the cities that stop it",
    Question.DOWNTIME: "yearly downtime",
    Question.WORST_FAILED: "failed money",
    Question.WORST_LATE: "late money",
    Question.FINALITY: "speed",
}
"""The name of each question in a note that says why it is left out."""
_REASONS: Final = {
    Reason.NO_STATE: "no seat has a role of the state in {designs}",
    Reason.NO_ASSETS: "there are no assets in {designs}",
    Reason.NO_CITIES: "a node or a party has no city in {designs}",
    Reason.SHORT_DAYS: "days are shorter than 24 hours in {designs}",
    Reason.NO_RELIABILITY: (
        "it isn't stated how often servers fail and how long repairs take in {designs} "
        "(a design's file can say so under [reliability])"
    ),
    Reason.OTHER_RELIABILITY: "the designs assume different failure and repair times",
    Reason.OTHER_BUSINESS: "the designs have different business",
    Reason.NOTHING_FINAL: "no transaction became final in {designs}",
    Reason.LOWER_BOUND: "only a lower bound is known for {designs}",
    Reason.REFUSED: "of a problem with {designs}: {refusal}",
    Reason.INTERRUPTED: "the comparison was interrupted",
}


class TableCell(NamedTuple):
    """One design's answer in words, with the command that repeats it, if there is one."""

    answers: Sequence[Answer]
    command: str = ""
    is_marked: bool = False
    """Whether it is the best answer of a row that is no tie."""

    @property
    def text(self) -> str:
        """The answers without their details, each on a line."""
        return "\n".join(answer.text for answer in self.answers)


class TableRow(NamedTuple):
    """A question or an outage, with its headings for the terminal (``brief``) and the page."""

    brief: str
    full: str
    hint: str
    cells: Sequence[TableCell]
    is_tie: bool


class Memo:
    """Words a comparison. ``has_group`` says that the user chose the attackers."""

    def __init__(self, comparison: Comparison, *, has_group: bool = False) -> None:
        self.comparison: Final = comparison
        self.labels: Final = [design.label for design in comparison.designs]
        self.is_unfinished: Final = any(
            left_out.reason is Reason.INTERRUPTED for left_out in comparison.left_out
        )
        self._has_group: Final = has_group
        self._members: Final = "chosen members" if has_group else "private members"

    def headline(self) -> str:
        """Whether any design is the best in every row."""
        warning = "The comparison is unfinished. " if self.is_unfinished else ""
        return warning + self._overall_result()

    def _overall_result(self) -> str:
        rows = (*self.question_rows(), *self.outage_rows())
        if not rows:
            return "No question could be answered for all designs."
        untied = [row for row in rows if not row.is_tie]
        if not untied:
            return "No design is better than another on these questions."
        unbeaten = [
            label
            for column, label in enumerate(self.labels)
            if all(row.cells[column].is_marked for row in untied)
        ]
        if unbeaten:
            return f"No design beats {join_with_and(unbeaten)} on any of these questions."
        return "No design is best at everything."

    def strengths(self) -> list[tuple[str, str]]:
        """Sentences on which designs are best at what, each split after the designs' labels."""
        won = strengths(self.comparison)
        has_one_winner_of_attacks = sum(not set(ATTACKS).isdisjoint(q) for q in won.values()) == 1
        texts = []
        for columns, questions in won.items():
            topics = []
            for question in questions:
                if question in ATTACKS and has_one_winner_of_attacks:
                    topics.append(f"resisting the {self._members}' attacks")
                else:
                    topics.append(QUESTIONS[question].strength)
            verb = "are" if len(columns) > 1 else "is"
            labels = join_with_and([self.labels[column] for column in columns])
            texts.append((labels, f"{verb} best at {join_with_and([*dict.fromkeys(topics)])}."))
        return texts

    def verdict(self) -> str:
        """The headline and the strengths."""
        return " ".join((self.headline(), *map(" ".join, self.strengths())))

    def designs(self) -> list[tuple[str, str]]:
        """Each design's label and description."""
        return list(zip(self.labels, descriptions(self.comparison.designs), strict=True))

    def protocols(self) -> str:
        """Sentences on what the designs' protocols withstand."""
        return " ".join(protocol_sentences(self.comparison.designs))

    def question_rows(self) -> list[TableRow]:
        return [self.question_row(row) for row in self.comparison.rows]

    def question_row(self, row: QuestionRow) -> TableRow:
        words = QUESTIONS[row.question]
        brief = words.brief.format(members=self._members.capitalize())
        full = words.full.format(members=self._members)
        findings = [cell.value for cell in row.cells]
        cells = []
        for cell, design in zip(row.cells, self.comparison.designs, strict=True):
            answer = answer_of(cell.value, design, self.comparison.currency, findings)
            cells.append(TableCell([answer], cell.command, cell.is_best and not row.is_tie))
        return TableRow(brief, full, words.hint, cells, row.is_tie)

    def outage_rows(self) -> list[TableRow]:
        rows = []
        for outage in self.comparison.outages:
            cells = [self._outage_cell(cell, is_tie=outage.is_tie) for cell in outage.cells]
            rows.append(TableRow(*_outage_headings(outage), "", cells, outage.is_tie))
        return rows

    def _outage_cell(self, cell: Cell[Loss] | None, *, is_tie: bool) -> TableCell:
        if cell is None:
            return TableCell([Answer("doesn't apply")])
        return TableCell(self.losses.answers(cell.value), cell.command, cell.is_best and not is_tie)

    @cached_property
    def losses(self) -> LossWords:
        """The words for the outages' amounts. The comparison must have outages."""
        assert self.comparison.currency is not None
        cells = (cell for outage in self.comparison.outages for cell in outage.cells)
        return LossWords([cell.value for cell in cells if cell], self.comparison.currency)

    def outage_tables(self) -> list[tuple[str, list[TableRow]]]:
        """The caption and the rows for the losses of a city, and for the user's own outages."""
        of_cities: list[TableRow] = []
        added: list[TableRow] = []
        for index, row in enumerate(self.outage_rows()):
            if not self.comparison.outages[index].city:
                added.append(row)
            elif index not in self._outages_without_room:
                of_cities.append(row)
        length = long_duration(self.comparison.length_us)
        tables = (
            (f"The same outages in every design: a city is lost for {length}", of_cities),
            ("Added outages, the same in every design", added),
        )
        return [(caption, rows) for caption, rows in tables if rows]

    @cached_property
    def _outages_without_room(self) -> list[int]:
        """The indices of the losses of a city beyond ``MAX_CITY_ROWS``; none is a worst one."""
        findings = (cell.value for row in self.comparison.rows for cell in row.cells)
        worst = {finding.outage for finding in findings if isinstance(finding, WorstLoss)}
        indices = [index for index, outage in enumerate(self.comparison.outages) if outage.city]
        return sorted(indices, key=lambda index: index not in worst)[MAX_CITY_ROWS:]

    def notes(self) -> list[str]:
        """Sentences on who attacked, how the outages were chosen, and what is left out."""
        comparison = self.comparison
        clauses = []
        if any(row.question in ATTACKS for row in comparison.rows):
            clauses.append(self._attackers())
        for row in comparison.rows:
            if row.question is Question.OPEN_ATTACKS and (text := open_attacks(row, self.labels)):
                clauses.append(text)
        if comparison.cities and comparison.outages:
            cities = join_with_and(first_few(map(city_name, comparison.cities)))
            clauses.append(
                f"every amount is from a full run. A search of {cities} chose each design's "
                "worst outages; a worse one may exist"
            )
        if count := len(self._outages_without_room):
            more = plural(count, "more outage")
            clauses.append(f"there is no room for {more} in which the designs differ; see --json")
        if comparison.uncounted_assets:
            assets = join_with_and(first_few(comparison.uncounted_assets))
            clauses.append(f"the amounts leave out losses in {assets}, for lack of a stated rate")
        return [sentences([text]) for text in (*clauses, *map(self._left_out, comparison.left_out))]

    def _attackers(self) -> str:
        """Names the attackers, once for all designs that have the same ones."""
        groups: dict[str, list[str]] = {}
        for design in self.comparison.designs:
            names = join_with_and(first_few(self._attackers_of(design))) or "none"
            groups.setdefault(names, []).append(design.label)
        clauses = [f"{names} in {join_with_and(labels)}" for names, labels in groups.items()]
        return f"the {self._members}: {'; '.join(clauses if len(groups) > 1 else groups)}"

    def _attackers_of(self, design: Profile) -> Iterator[str]:
        ids = [seat.id for seat in design.seats if not seat.is_state]
        for id_ in design.attackers if self._has_group else ids:
            yield design.names.get(id_, id_)

    def _left_out(self, left_out: LeftOut) -> str:
        subjects = [*dict.fromkeys(_SUBJECTS[question] for question in left_out.questions)]
        if left_out.faults:
            subjects.append(plural(len(left_out.faults), "added outage"))
        is_in_all = len(left_out.designs) in (0, len(self.labels))
        reason = _REASONS[left_out.reason].format(
            designs="these designs" if is_in_all else join_with_and(list(left_out.designs)),
            refusal=collapse_spaces(left_out.refusal).removesuffix("."),
        )
        return f"the comparison leaves out {join_with_and(subjects)}, because {reason}"

    def exchange_rate(self) -> str:
        """The rate at which amounts are given in dollars; empty if they aren't."""
        currency = self.comparison.currency
        if currency is None or currency.code == USD or not currency.per_usd_e4:
            return ""
        return usd_rates({currency.code: currency.per_usd_e4})


def slow_search_warning(labels: Sequence[str]) -> str:
    """The warning for designs whose outages can't be estimated without simulating consensus."""
    return (
        f"the outages of {join_with_and(list(labels))} can't be estimated quickly, so the search "
        "needs full runs, and may take long. Ctrl-C keeps the finished rows."
    )


def _outage_headings(outage: SharedOutage) -> tuple[str, str]:
    """The brief and the full heading of an outage's row."""
    if outage.start is None:
        return outage.fault, outage.fault
    city, start = city_name(outage.city), f"{outage.start.day} {outage.start:%b %H:%M}"
    return f"{city}, {start}", f"{city}, {outage.start:%a} {start}"

"""Compares designs of a network: asks each of them the same questions, the quick ones first.

    study = DesignStudy(designs, length_us=2 * HOUR_US)
    study.run(jobs=2)
    comparison = study.comparison()

A *design* is a scenario that says who runs the validators, where, and with which standby sites.
Every answer comes from the code of ``seats``, ``attack``, ``stress`` or ``run``.
"""

from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from enum import StrEnum
from functools import partial
from typing import Final

from chainsim.runs.follow_ups.baseline import SHARED
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.attack.values import Aim
from chainsim.studies.designs import seat_answers
from chainsim.studies.designs.answer_table import AnswerTable
from chainsim.studies.designs.attack_answers import DesignAttacks
from chainsim.studies.designs.city_answers import SearchedDesign, losses_to_show, shared_outage
from chainsim.studies.designs.design import Design, LoadedDesign
from chainsim.studies.designs.profiles import profiles_of
from chainsim.studies.designs.questions_left_out import (
    OF_ATTACKS,
    OF_MONEY,
    leave_out_for_business,
    leave_out_for_seats,
)
from chainsim.studies.designs.ranking import TIE_PERCENT
from chainsim.studies.designs.single_runs import FatalLosses, FaultlessRun, OwnOutage
from chainsim.studies.designs.values import (
    Cell,
    Comparison,
    Finding,
    LeftOut,
    Question,
    QuestionRow,
    Reason,
)
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.city_losses import FIGURES, CityLoss
from chainsim.studies.stress.worst_losses import run_worst_losses
from chainsim.support.exit_codes import Refused
from chainsim.support.stopping import checkpoint
from scenarios.values.units import HOUR_US

DEFAULT_LENGTH_US: Final = 2 * HOUR_US


class Stage(StrEnum):
    """The parts of the work."""

    SEATS = "seats"
    ATTACKS = "attacks"
    RUNS = "runs"
    """The full runs that need no search, such as the user's own outages."""
    SEARCH = "search"
    """The search for the worst losses of a city. Its total is only a guess."""


type OnProgress = Callable[[Stage, int, int], None]
"""Receives the stage, and the numbers of its finished and of all its steps."""


class DesignStudy:
    """A prepared comparison.

    Raises ``Refused`` for an invalid design, and for a fault or an attacker that fits no design.
    """

    def __init__(
        self,
        designs: Sequence[Design],
        length_us: int = DEFAULT_LENGTH_US,
        faults: Sequence[str] = (),
        group: Sequence[str] = (),
        program: str = "chainsim",
    ) -> None:
        """A city is lost for ``length_us``. Each of the ``faults`` is a further outage, written as
        for ``--fault``. ``group`` names the attackers, who are otherwise the private members.
        ``program`` is the first word of the printed commands."""
        assert len({design.label for design in designs}) == len(designs), "labels must differ"
        if length_us <= 0:
            raise Refused("an outage must last longer than 0 s; give --for a length like 2h")
        self._designs: Final = [LoadedDesign(design, program) for design in designs]
        self._length_us: Final = length_us
        self.profiles: Final = profiles_of(self._designs, group)
        self._profile_of: Final = dict(zip(self._designs, self.profiles, strict=True))

        self._table: Final = AnswerTable(self._designs)
        lines = tuple(dict.fromkeys(faults))
        own_outages = [OwnOutage(self._designs, line) for line in lines]
        leave_out_for_seats(self._table, self._designs, self.profiles, has_group=bool(group))
        self._has_amounts: Final = leave_out_for_business(self._table, self._designs, lines)
        self._own_outages: Final = own_outages if self._has_amounts else []

        self._searched: dict[LoadedDesign, SearchedDesign] = {}
        """Empty until the search for the worst losses of a city has ended."""
        self._shared_losses: list[CityLoss] = []
        self._progress: OnProgress = lambda _stage, _done, _total: None
        self._step: tuple[Stage, int, int] = (Stage.SEATS, 0, len(designs))

    def run(
        self,
        jobs: int,
        on_row: Callable[[QuestionRow], None] = lambda _row: None,
        progress: OnProgress = lambda _stage, _done, _total: None,
        on_slow: Callable[[Sequence[str]], None] = lambda _labels: None,
    ) -> None:
        """Answer the questions in ``jobs`` processes, and pass each finished row to ``on_row``.

        ``on_slow`` gets the labels of the designs that have no quick estimates, so that the search
        takes many full runs. Raises ``Abandoned`` after Ctrl-C; ``comparison`` then has the rest.
        """
        self._table.on_row = on_row
        self._progress = progress
        with ExitStack() as resources:
            resources.callback(SHARED.forget)
            forks = resources.enter_context(Forks[RunRow](jobs, self._report))
            self._ask_seats(forks)
            self._ask_attacks(forks)
            self._run_known_outages(forks)
            self._search_cities(forks, on_slow)
            self._ask_finality(forks)

    def comparison(self) -> Comparison:
        """The results so far."""
        searched = list(self._searched.values())
        shared = [shared_outage(searched, loss, self._length_us) for loss in self._shared_losses]
        ended = [outage.result() for outage in self._own_outages if outage.has_ended]
        unfinished = [outage.line for outage in self._own_outages if not outage.has_ended]
        return Comparison(
            designs=self.profiles,
            rows=self._table.rows(),
            outages=(*shared, *ended),
            left_out=self._table.left_out(unfinished),
            length_us=self._length_us,
            currency=self._designs[0].currency if self._has_amounts else None,
            cities=tuple(sorted({city for each in searched for city in each.losses.cities})),
            uncounted_assets=self._uncounted_assets(),
        )

    def _uncounted_assets(self) -> tuple[str, ...]:
        rows = [run.row for outage in self._own_outages for run in outage.runs if run.has_ended]
        for searched in self._searched.values():
            rows += (*searched.losses.estimates, *searched.losses.rows.values())
        impacts = (impact for row in rows for impact in row.money.impacts)
        harmed = {impact.asset for impact in impacts if impact.value_failed_or_late}
        return tuple(sorted(harmed - {self._designs[0].genesis.currency}))

    def _ask_seats(self, forks: Forks[RunRow]) -> None:
        self._begin(Stage.SEATS, len(self._designs))
        self._answer_by_seats(
            Question.STATE_ALONE,
            lambda design: seat_answers.state_alone(design.scenario, self._profile_of[design]),
        )
        self._answer_by_seats(
            Question.FEWEST_TO_HALT, lambda design: seat_answers.fewest_to_halt(design.scenario)
        )
        self._answer_by_seats(
            Question.FEWEST_TO_FORK, lambda design: seat_answers.fewest_to_fork(design.scenario)
        )
        if not self._table.is_open(Question.DOWNTIME):
            return
        downtimes: dict[LoadedDesign, Finding] = {}

        def keep(design: LoadedDesign, downtime: Finding) -> None:
            downtimes[design] = downtime
            self._advance()

        for design in self._designs:
            forks.start(partial(seat_answers.downtime, design.scenario), partial(keep, design))
        forks.wait()
        self._answer_by_seats(Question.DOWNTIME, downtimes.__getitem__)

    def _answer_by_seats(self, question: Question, find: Callable[[LoadedDesign], Finding]) -> None:
        if self._table.is_open(question):
            cells = [Cell(find(each), each.command("seats", each.plain)) for each in self._designs]
            self._table.answer(question, cells)

    def _ask_attacks(self, forks: Forks[RunRow]) -> None:
        tests = self._table.prepare(
            OF_ATTACKS, lambda design: DesignAttacks(design, self._profile_of[design].attackers)
        )
        if not tests:
            return
        self._begin(Stage.ATTACKS, len(tests) * len(Aim))

        def on_goal() -> None:
            for question in filter(self._table.is_open, OF_ATTACKS):
                cells = [cell for test in tests if (cell := test.cell(question))]
                if len(cells) == len(tests):
                    self._table.answer(question, cells)
            self._advance()

        for test in tests:
            test.start(forks, on_goal)
        forks.wait()

    def _run_known_outages(self, forks: Forks[RunRow]) -> None:
        """Run the loss of each city that stops the ledger, and the user's own outages."""
        question = Question.FATAL_CITIES
        fatal = self._table.prepare([question], lambda each: FatalLosses(each, self._length_us))
        runs = [run for losses in fatal for run in losses.runs.values()]
        runs += (run for outage in self._own_outages for run in outage.runs)
        self._begin(Stage.RUNS, len(runs))

        def answer_if_known() -> None:
            if self._table.is_open(question) and all(losses.has_ended for losses in fatal):
                self._table.answer(question, [losses.cell() for losses in fatal])

        def on_end() -> None:
            answer_if_known()
            self._advance()

        answer_if_known()
        for run in runs:
            run.start(forks, on_end)
        forks.wait()

    def _search_cities(
        self, forks: Forks[RunRow], on_slow: Callable[[Sequence[str]], None]
    ) -> None:
        searched = self._table.prepare(OF_MONEY, lambda each: SearchedDesign(each, self._length_us))
        if not searched:
            return
        self._begin(Stage.SEARCH, len(searched) ** 2 * len(FIGURES))  # each meets all worst ones
        with ExitStack() as processes:
            losses = [processes.enter_context(closing(each.losses)) for each in searched]
            if slow := [each.design.label for each in searched if each.losses.obstacle]:
                on_slow(slow)
            found = run_worst_losses(losses, forks, self._advance, TIE_PERCENT)
        shared = losses_to_show(searched, found)
        self._searched = {each.design: each for each in searched}
        self._shared_losses = shared
        for question, figure in zip(OF_MONEY, FIGURES, strict=True):
            self._table.answer(question, [each.worst(figure, shared) for each in searched])

    def _ask_finality(self, forks: Forks[RunRow]) -> None:
        faultless = self._table.prepare([Question.FINALITY], self._faultless_run)
        if not faultless:
            return
        if runs := [each.run for each in faultless if each.run]:
            self._begin(Stage.RUNS, len(runs))
            for run in runs:
                run.start(forks, self._advance)
            forks.wait()
        cells = [each.cell() for each in faultless]
        pairs = zip(self._designs, cells, strict=True)
        if labels := tuple(design.label for design, cell in pairs if cell is None):
            self._table.leave_out(LeftOut((Question.FINALITY,), Reason.NOTHING_FINAL, labels))
        else:
            self._table.answer(Question.FINALITY, filter(None, cells))

    def _faultless_run(self, design: LoadedDesign) -> FaultlessRun:
        searched = self._searched.get(design)
        return FaultlessRun(design, searched.losses if searched else None)

    def _begin(self, stage: Stage, total: int) -> None:
        self._step = stage, 0, total
        self._report()

    def _advance(self) -> None:
        stage, done, total = self._step
        self._step = stage, done + 1, max(total, done + 1)
        self._progress(*self._step)

    def _report(self) -> None:
        checkpoint()
        self._progress(*self._step)

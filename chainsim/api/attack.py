"""Runs an attack test and saves its results, for ``chainsim attack`` and ``chainsim.attack``.

The test asks what a coalition of validators (the *members*) could do together. For each goal
(``Aim``), such as halting the ledger, it works out whether the members have enough *seats* in the
validator set, and then tries the attack in a run, the *demonstration*. The *sheet* is the HTML page
of results.
"""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, wait
from hashlib import sha256
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim._version import __version__
from chainsim.api.run_outcome import Outcome
from chainsim.explore.sweep.executors import OnFallback, workers
from chainsim.report.drawing.templates import environment
from chainsim.results.figures.validators.coalitions import Prospect
from chainsim.runs.long_runs.idle_cost import long_test_warning
from chainsim.studies.attack.demonstration import Conditions, demonstrate
from chainsim.studies.attack.findings import attack_findings, leaders_without_members
from chainsim.studies.attack.market import AttackedMarket, require_attackable
from chainsim.studies.attack.plans import AttackPlan, Planner, untried
from chainsim.studies.attack.values import (
    Aim,
    Answer,
    Demonstration,
    GoalResult,
    LeaderRemedy,
    Untried,
)
from chainsim.studies.attack.wording import AttackWording
from chainsim.studies.stress.runs import Progress
from chainsim.support import stopping
from chainsim.support.exit_codes import ExitCode, Refused, writing
from chainsim.support.output_files import write_or_refuse
from scenarios.loader import brief_toml
from scenarios.schema import Scenario

PAGE: Final = "attack.html"
PARTIAL_PAGE: Final = "attack-interrupted.html"
"""The sheet's name after an interruption, so that it doesn't overwrite an earlier test's
``PAGE``."""


class AttackJob:
    """A prepared test. Raises ``Refused`` for a scenario or members that don't allow one."""

    def __init__(
        self, scenario: Scenario, who: Sequence[str], out: Path, reload: Callable[[str], Scenario]
    ) -> None:
        """``reload`` loads the user's input with one more ``--set``, or raises ``Refused``."""
        require_attackable(scenario)
        self.market: Final = AttackedMarket(scenario, who)
        self._planner: Final = Planner(self.market)
        self._reload: Final = reload
        self._leader_remedy: LeaderRemedy | None = None
        question = " ".join((brief_toml(scenario), *sorted(self.market.members.nodes)))
        digest = sha256(question.encode()).hexdigest()
        self.folder: Final = out / f"{scenario.name}-attack-{digest[:8]}"
        self.page = self.folder / PAGE
        self._is_complete = False
        self.rows: Final = {
            aim: untried(self._planner.by_seats(aim), Untried.INTERRUPTED) for aim in Aim
        }
        """The result for each goal. Until its run ends, a goal counts as interrupted."""
        with writing(self.folder):
            self.folder.mkdir(parents=True, exist_ok=True)

    def long_run_warning(self) -> str:
        """A warning if simulating up to the attacks will take over a minute; otherwise empty."""
        market = self.market
        # Each goal's run must first reach the market's opening. An attack on a bid must reach that
        # bid, perhaps days later, and does so twice: with and without the attack.
        bid_us = min((bid.at_us for bid in market.rival_bids), default=0)
        return long_test_warning(market.base, len(Aim) * market.opening.at_us + 2 * bid_us)

    def run(
        self,
        jobs: int,
        progress: Progress = lambda _done, _total: None,
        on_fallback: OnFallback = None,
    ) -> None:
        """Make the attacks in ``jobs`` processes, and keep each result as soon as it exists."""
        plans = []
        # The planner returns a plan to run, or at once the result of a goal that needs no run.
        for aim in Aim:
            plan = self._planner.plan(aim)
            if isinstance(plan, AttackPlan):
                plans.append(plan)
            else:
                self.rows[aim] = plan
        progress(0, len(plans))
        for done, (row, text) in enumerate(self._demonstrate(plans, jobs, on_fallback), 1):
            saved = self._write(row, text, f"{row.goal}.toml")
            self.rows[row.goal] = self._planner.with_powers(replace(row, demonstration=saved))
            progress(done, len(plans))
        self._leader_remedy = self._try_other_leaders()
        self._is_complete = True

    def _demonstrate(
        self, plans: list[AttackPlan], jobs: int, on_fallback: OnFallback
    ) -> Iterator[tuple[GoalResult, str]]:
        """Run the plans, and yield each result with the TOML text of the scenario that ran."""
        conditions = Conditions.of(self.market)
        with workers(min(jobs, len(plans)) or 1, on_fallback=on_fallback) as (executor, count):
            if count == 1:
                for plan in plans:
                    stopping.checkpoint()
                    yield demonstrate(plan, conditions)
                return
            pending = {executor.submit(demonstrate, plan, conditions) for plan in plans}
            while pending:
                stopping.checkpoint()
                finished, pending = wait(pending, stopping.POLL_S, FIRST_COMPLETED)
                yield from (future.result() for future in finished)

    def _write(self, row: GoalResult, text: str, name: str) -> Demonstration:
        """Write the scenario file of a goal's demonstration, and return it with that path."""
        file = self.folder / name
        write_or_refuse(file, text)
        assert row.demonstration is not None
        return replace(row.demonstration, file=file.as_posix())

    def _try_other_leaders(self) -> LeaderRemedy | None:
        """Test a remedy: barring the members from leading. Rerun each attack that this should
        prevent, and return the remedy if at least one of them then fails."""
        leaders = leaders_without_members(self.market)
        if not leaders:
            return None
        setting = f"consensus.leaders={','.join(leaders)}"
        try:
            # Reloading validates the setting: the preset "besu", for one, allows no list of
            # leaders.
            market = AttackedMarket(self._reload(setting), sorted(self.market.members.nodes))
        except Refused:
            return None
        planner, failed_attacks = Planner(market), {}
        for aim in Aim:
            is_ruled_out = planner.by_seats(aim).prospect is Prospect.IMPOSSIBLE
            if not (self.rows[aim].is_open and is_ruled_out):
                continue
            plan = planner.plan(aim)
            if isinstance(plan, AttackPlan) and plan.row.prospect is Prospect.IMPOSSIBLE:
                row, text = demonstrate(plan, Conditions.of(market))
                if row.answer is Answer.NO:
                    failed_attacks[aim] = self._write(row, text, f"{aim}-with-other-leaders.toml")
        if not failed_attacks:
            return None
        return LeaderRemedy(
            leaders=leaders,
            setting=setting,
            prevents=tuple(failed_attacks),
            demonstrations=tuple(failed_attacks.values()),
        )

    def save(self) -> AttackWording:
        """Write the sheet on the results so far, and return its findings and sentences."""
        findings = attack_findings(self.market, list(self.rows.values()), self._leader_remedy)
        wording = AttackWording(findings, self.market.scenario)
        templates = environment("chainsim.studies.attack", "chainsim.studies.stress.page")
        # The sheet shows the parties' full names.
        named = AttackWording(findings, self.market.scenario, self.market.names)
        sheet = templates.get_template(PAGE).render(wording=named, version=__version__)
        if self._is_complete:
            with writing(self.folder):
                (self.folder / PARTIAL_PAGE).unlink(missing_ok=True)
        elif self.page.exists():
            self.page = self.folder / PARTIAL_PAGE
        write_or_refuse(self.page, sheet)
        return wording


class AttackTest(Outcome):
    """The result of ``attack``: what a coalition of validators can do, and the remedy."""

    def __init__(self, wording: AttackWording, folder: Path) -> None:
        self.findings: Final = wording.findings
        """The typed findings, which ``attack --json`` has under the same name."""
        self.answers: Final = {row.goal.value: row.answer.value for row in self.findings.goals}
        """The answer for each goal, such as ``{"halt": "no", "delay-freeze": "yes"}``."""
        self.page: Final = folder / PAGE
        """The path of the HTML sheet; the demonstrations are beside it."""
        sentences = (wording.title(), wording.verdict(), *wording.alarms(), *wording.remedy())
        self.verdict = " ".join((*sentences, wording.leader_option())).rstrip()
        """The result and the remedy, in a few sentences."""
        self.notes: Final = (
            *wording.remarks(),
            *wording.powers(),
            *wording.assumptions(),
            wording.limits(),
        )
        """The sentences on proof, on the members' roles, and on what the runs assume."""
        self.exit_code = self._strict_exit_code()
        self.failures = () if self.ok else (wording.verdict(),)

    def _strict_exit_code(self) -> ExitCode:
        """The exit code under ``--strict``. It is 1 if the coalition has more seats than the
        protocol tolerates, or holds all listed leaders. It is 70, a bug in chainsim, if an attack
        succeeded that should be impossible."""
        if any(row.is_contradiction for row in self.findings.goals):
            return ExitCode.INTERNAL
        remedy = self.findings.remedy
        if remedy is None or remedy.add_validators or self.findings.holds_all_leaders:
            return ExitCode.EXPECTATION
        return ExitCode.OK

    def __repr__(self) -> str:
        return self.verdict

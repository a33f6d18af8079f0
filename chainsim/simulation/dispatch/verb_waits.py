"""Makes a verb's step wait for what its verb needs, apart from its turn in the plan's queues.

A *verb* is a scenario's action, such as a sale, and its *steps* are its transactions. A step is
sent only after the previous step of its verb has succeeded. While a party is unresponsive
(*absent*), its verb waits, and its steps are *deferred*: the rest of the market goes on. A verb
that lacks something for good fails here. *Governance* changes the parties, their licences, or the
*seats* in the validator set.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.simulation.dispatch.admissions import Admissions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.permissions import Permissions, changes_seats
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun
from nodes.ledger.transactions import DvpPropose
from nodes.ledger.values.codes import E_FROZEN, E_UNVERIFIED
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import VAULT_STATEMENTS, has_reference

_OPENING: Final = ("DAY_OPEN", "FX_FIX", "PRICE_FIX")
"""The steps of other workloads without which an issue or a dated sale may be refused."""


class VerbWaits:
    """Each ``wait`` method makes a step wait if it must, and returns the step that it waits for."""

    def __init__(
        self,
        progress: VerbProgress,
        admissions: Admissions,
        *,
        resending: Resending,
        funds: Funds,
        moves: Moves,
        permissions: Permissions,
    ) -> None:
        self._progress: Final = progress
        self._admissions: Final = admissions
        self._resending: Final = resending
        self._funds: Final = funds
        self._moves: Final = moves
        self._permissions: Final = permissions
        self._opening: Final[dict[DispatchStep, None]] = {}
        """The due and unfinished steps of a day's opening."""
        self._statements: Final[dict[DispatchStep, None]] = {}
        """The due and unfinished statements of vaults, which would replace a report that overtook
        them."""

    def on_due(self, step: DispatchStep) -> None:
        """Note a step outside verbs, for which verbs may have to wait."""
        if step.place and step.plan.type in _OPENING:
            self._opening[step] = None
        if step.place and step.plan.type in VAULT_STATEMENTS:
            self._statements[step] = None
        self._progress.governance.on_due(step)

    def on_done(self, step: DispatchStep) -> None:
        """Forget a step outside verbs."""
        self._opening.pop(step, None)
        self._statements.pop(step, None)
        self._progress.governance.on_done(step)

    def wait(self, now_us: int, run: VerbRun, step: DispatchStep) -> DispatchStep | None:
        """Make a step wait for earlier steps, and then for its turn to change the seats."""
        if run.verb.spec.expel and not run.is_overdue:
            # An absent node must not put off its own expulsion.
            self._admissions.fail_late_candidate(now_us, run.verb.spec.expel)
            self._progress.seats.hasten(now_us, run)
        awaited = list(self._unfinished_before(run, step))
        if step is run.steps[0] and not run.is_overdue:
            awaited += self._governance_before(now_us, run)
        elif step is run.steps[0]:
            awaited += _unfinished_onboardings(run)
        if awaited:
            return self._wait_for_steps(now_us, run, step, awaited)
        self._fail_if_hopeless(now_us, run, step)
        if run.failure or not changes_seats(step):
            return None
        if self._permissions.is_changing:
            self._progress.seats.queue(now_us, step)
            return step
        return self._admissions.wait_for_candidate(now_us, run) if run.verb.spec.admit else None

    def _unfinished_before(self, run: VerbRun, step: DispatchStep) -> Iterator[DispatchStep]:
        if step is not run.current:
            yield run.steps[run.steps.index(step) - 1]
        if step.place is None and _needs_its_day(run, step):
            yield from (other for other in self._opening if other.plan.at_us <= step.plan.at_us)
        if step.place is None and run.verb.spec.attest:
            yield from (other for other in self._statements if other.plan.at_us < step.plan.at_us)
        # Even an overdue expulsion waits for these, since the ledger would refuse it.
        yield from (other.steps[-1] for other in run.withdrawn if other.is_before_vote)
        if not run.is_overdue:
            for other, earlier in run.earlier[step]:
                if other.cleaning:
                    yield other.cleaning
                elif earlier.state != "done" and not (other.failure or other.awaits_absent_node):
                    yield earlier

    def _governance_before(self, now_us: int, run: VerbRun) -> Iterator[DispatchStep]:
        """Yield the steps of governance that must end before a verb begins."""
        yield from self._admissions.votes_before(now_us, run)
        may_pass = self._progress.seats.may_pass_admissions(now_us, run)
        yield from self._progress.governance.unfinished_before(run, may_pass=may_pass)

    def _wait_for_steps(
        self, now_us: int, run: VerbRun, step: DispatchStep, awaited: list[DispatchStep]
    ) -> DispatchStep:
        """Make a step follow all of ``awaited``, and return one; a deferred one if there is any."""
        for earlier in awaited:
            step.follow(earlier)
        earlier = next((other for other in awaited if other.absent), awaited[0])
        if 0 <= earlier.index < step.index:
            step.waited_for = earlier.index
        is_operators = step.place and not step.place.subjects
        keeps_place = is_operators and not (run.verb.spec.admit or run.verb.spec.expel)
        if keeps_place and (vote := self._admissions.imminent_votes(now_us).get(earlier.absent)):
            # A suspension, for example, also decides the outcome of the customers' payments.
            # So it is not deferred, and keeps its place until the candidate is late.
            step.follow(vote)
            return DispatchStep(earlier.client, earlier.plan, earlier.index)
        return earlier

    def _fail_if_hopeless(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        """Give a verb up if a failed onboarding or move has left it without a party or account."""
        register = self._permissions.register
        if not all(map(register.has_party, run.verb.newcomers)):
            self._progress.give_up(now_us, run, E_UNVERIFIED)
        elif self._moves.is_barred(step):
            if step.is_behind_others():  # which may lift the freeze
                step.wait_in_queues(may_overlap=False)
            else:
                self._progress.give_up(now_us, run, E_FROZEN)

    def wait_for_provider(self, step: DispatchStep) -> DispatchStep | None:
        """Make a verb's step wait for a deferred one without which it would be refused for good.

        Other steps are simply sent again. But a reference keeps its first result, and an auction's
        allotment lapses if the cash is missing.
        """
        plan = step.plan
        if plan.verb is None or not self._resending.has_deferred or isinstance(step, CleanUp):
            return None
        is_single = plan.type == "AUCTION_SETTLE" or has_reference(plan)
        if not is_single or self._progress.run_of(step).is_overdue:
            return None
        is_covered = self._funds.has(plan.need) if plan.need else self._funds.covers(step)
        if provider := self._resending.awaited_before(step, is_covered=is_covered):
            step.follow(provider)
            step.waited_for = provider.index
        return provider


def _unfinished_onboardings(run: VerbRun) -> Iterator[DispatchStep]:
    """Yield the ends of the onboardings that even an overdue verb waits for. They can't be recalled
    any more, and the verb would otherwise fail as if they had."""
    for other in run.prerequisites:
        if other.verb.spec.onboard and other.unfinished and not other.failure:
            yield other.steps[-1]


def _needs_its_day(run: VerbRun, step: DispatchStep) -> bool:
    """Whether a step waits for its business day even outside the plan's order."""
    if run.verb.spec.issue or run.verb.spec.attest:
        return step.plan.type != "CASH_MINT"
    # A dated sale would reserve both legs, and then be refused for settling too early.
    proposal = body_of(step.plan) if step.plan.priced_on else None
    return isinstance(proposal, DvpPropose) and bool(proposal.settlement_date)

"""Decides when the transactions of a *verb*, a scenario's action such as a sale, may be sent.

A verb's *steps* are its transactions. There are three kinds of verb:

- A *strict* verb has ``wait = true``, or has neither ``wait`` nor ``at``.
- A *timed* verb has ``at``, but no ``wait``. Strict and timed verbs are both *ordered*.
- An *unordered* verb has ``wait = false``.

The steps of ordered verbs have a ``place`` in the plan's queues (``scenarios.plan.order``). But the
queues let a step overtake one that is *deferred* because its party is unresponsive. The waits below
apply even then. ``VerbWaits._awaited`` implements 1 to 5, in that order.

1. A step waits for the success of its verb's previous step.
2. An unordered ``issue``, ``attest``, ``fix`` or sale with a settlement date waits until its
   business day is open. Such an ``attest`` also waits for a workload's earlier statements of the
   vault's stock.
3. An ``expel`` waits for the end of the admissions that it has cancelled (``admissions``).
4. A step waits for earlier verbs (``verb_order``):

   - Two ordered verbs that are related keep their order, if at least one is strict. They are
     related if they share a party, or if one restricts a series that the other moves or restricts.
     A pause restricts all business.
     A timed ``freeze``, ``seize`` or ``decertify`` doesn't wait for its target's verbs.
   - Two changes of the same aspect of a series keep their order, and so do a vault's statements,
     the ordered issues of a commodity, and payments with the same reference.
   - An ordered ``redeem`` waits for the last ordered ``attest``.

5. A first step waits for earlier *governance* verbs (``governance_order``):

   - A verb waits for the onboarding and licensing of its parties, and for an imminent vote that
     admits one of them as a validator. Unless it freezes a whole party or account, it also waits
     for their *moves* (changes of custodian).
   - The changes of one licence keep their order. A ``revoke`` waits for its firm's ``admit`` if
     either is strict. It stops waiting if the new node is unresponsive, because the admission may
     then never end.
   - ``admit``, ``expel`` and ``configure`` keep their order, because each affects whether the next
     leaves a quorum and a leader. A ``configure``, or an ``expel`` that leaves enough validators,
     may however overtake an ``admit`` that is stuck.

After 24 hours, a verb is *overdue* (``verb_deadlines``). It then skips the waits 4 and 5, but still
waits for an onboarding. Three further waits depend on the ledger instead of other verbs:

6. A vote of the validators waits until the previous change is in force (``seat_changes``), and
   a vote on an ``admit`` also until the new node has caught up (``wait``).
7. A step with only one attempt waits for a deferred step that brings its funds
   (``wait_for_provider``), and a purchase until its cash account can be chosen (``purchases``).
8. A step waits for the move that opens its account, and a forced move for a freeze (``moves``).

So only these wait for a move: steps on its accounts, orders against its parties, a pause, and
strict verbs.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.simulation.dispatch.admissions import Admissions
from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.permissions import Permissions, ends_epoch
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import CleanUp, DispatchStep
from chainsim.simulation.dispatch.verb_order import unfinished_verbs_before
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun
from nodes.ledger.transactions import DvpPropose
from nodes.ledger.values.codes import E_FROZEN, E_UNVERIFIED
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import VAULT_STATEMENTS, has_reference

_OPENING: Final = ("DAY_OPEN", "FX_FIX", "PRICE_FIX")
"""The transactions that open a business day. Issues and dated sales must come after them."""


class VerbWaits:
    """Holds back the steps of verbs. Each ``wait`` method returns the step for which the given one
    must wait, or None if it may be sent."""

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
        """The steps of the types in ``_OPENING`` that are due but unfinished, as an ordered set."""
        self._statements: Final[dict[DispatchStep, None]] = {}
        """The vaults' reports of their stock that are due but unfinished. A later report by the
        verb ``attest`` must wait for them, or their older figure would overwrite it."""

    def on_due(self, step: DispatchStep) -> None:
        """Note that a step outside any verb is due, because verbs may have to wait for it."""
        if step.place and step.plan.type in _OPENING:
            self._opening[step] = None
        if step.place and step.plan.type in VAULT_STATEMENTS:
            self._statements[step] = None
        self._progress.governance.on_due(step)

    def on_done(self, step: DispatchStep) -> None:
        """Forget a finished step that belongs to no verb."""
        self._opening.pop(step, None)
        self._statements.pop(step, None)
        self._progress.governance.on_done(step)

    def wait(self, now_us: int, run: VerbRun, step: DispatchStep) -> DispatchStep | None:
        """Make a step wait for the steps that it depends on. A vote that ends an epoch also
        waits until the previous change is in force, and an admission until its node is caught up.

        ``run`` is the state of the step's verb. Once that is overdue, most waits are skipped.
        """
        if run.verb.spec.expel and not run.is_overdue:
            # Don't let the expulsion of an absent node wait for that node's own admission.
            self._admissions.fail_late_candidate(now_us, run.verb.spec.expel)
        if (run.verb.spec.expel or run.verb.spec.configure) and not run.is_overdue:
            self._progress.seats.hasten(now_us, run)
        if awaited := list(self._awaited(now_us, run, step)):
            return self._wait_for_steps(now_us, run, step, awaited)
        self._fail_if_hopeless(now_us, run, step)
        if run.failure or not ends_epoch(step):
            return None
        if self._permissions.is_changing:
            self._progress.seats.queue(now_us, step)
            return step
        return self._admissions.wait_for_candidate(now_us, run) if run.verb.spec.admit else None

    def _awaited(self, now_us: int, run: VerbRun, step: DispatchStep) -> Iterator[DispatchStep]:
        """Yield the unfinished steps, of this verb or of others, on which ``step`` depends."""
        if step is not run.current:
            yield run.steps[run.steps.index(step) - 1]
        if step.place is None and _needs_its_day(run, step):
            yield from (other for other in self._opening if other.plan.at_us <= step.plan.at_us)
        if step.place is None and run.verb.spec.attest:
            yield from (other for other in self._statements if other.plan.at_us < step.plan.at_us)
        # An expulsion cancels pending admissions of its node. Even if overdue, it waits until they
        # have ended, because the ledger would refuse it before then.
        yield from (other.steps[-1] for other in run.withdrawn if other.is_before_vote)
        is_first = step is run.steps[0]
        if run.is_overdue:
            if is_first:
                yield from _unfinished_onboardings(run)
            return
        yield from unfinished_verbs_before(run, step)
        if not is_first:
            return
        yield from self._admissions.votes_before(now_us, run)
        may_pass = self._progress.seats.may_pass_admissions(now_us, run)
        yield from self._progress.governance.unfinished_before(run, may_pass=may_pass)

    def _wait_for_steps(
        self, now_us: int, run: VerbRun, step: DispatchStep, awaited: list[DispatchStep]
    ) -> DispatchStep:
        """Have ``step`` examined again when any of ``awaited`` ends. Return one of those,
        preferably a deferred one, so that ``step`` is deferred too."""
        for earlier in awaited:
            step.follow(earlier)
        earlier = next((other for other in awaited if other.absent), awaited[0])
        if 0 <= earlier.index < step.index:
            step.waited_for = earlier.index
        is_administrative = step.place and not step.place.subjects
        keeps_place = is_administrative and not run.verb.spec.ends_epoch
        if keeps_place and (vote := self._admissions.imminent_votes(now_us).get(earlier.absent)):
            # Later payments must not overtake an administrative step such as a suspension, which
            # decides their outcome, and they may overtake any deferred step. Here ``earlier`` is
            # deferred only for a node (``earlier.absent``) that is about to be voted in. So return
            # a copy of it that isn't deferred, and ``step`` keeps its place in the queues.
            step.follow(vote)
            return DispatchStep(earlier.client, earlier.plan, earlier.index)
        return earlier

    def _fail_if_hopeless(self, now_us: int, run: VerbRun, step: DispatchStep) -> None:
        """Fail a verb if one of its parties was never registered, or if a freeze has blocked the
        change of custodian (*move*) that was to open one of its accounts."""
        register = self._permissions.register
        if not all(map(register.has_party, run.verb.newcomers)):
            self._progress.give_up(now_us, run, E_UNVERIFIED)
        elif self._moves.is_barred(step):
            if step.is_behind_others():  # an earlier step may still lift the freeze
                step.wait_in_queues(may_overlap=False)
            else:
                self._progress.give_up(now_us, run, E_FROZEN)

    def wait_for_provider(self, step: DispatchStep) -> DispatchStep | None:
        """Make a step that gets only one attempt wait for a *provider*: a deferred step that would
        bring its funds or lift a restriction.

        Most refused steps can simply be sent again. But a transaction with a reference (idempotency
        key) keeps its first result, and an auction's allotment lapses if the cash is missing.
        """
        plan = step.plan
        if plan.verb is None or not self._resending.has_deferred or isinstance(step, CleanUp):
            return None
        has_one_attempt = plan.type == "AUCTION_SETTLE" or has_reference(plan)
        if not has_one_attempt or self._progress.run_of(step).is_overdue:
            return None
        is_covered = self._funds.has(plan.need) if plan.need else self._funds.covers(step)
        if provider := self._resending.awaited_before(step, is_covered=is_covered):
            step.follow(provider)
            step.waited_for = provider.index
        return provider


def _unfinished_onboardings(run: VerbRun) -> Iterator[DispatchStep]:
    """Yield the last step of each running onboarding that the verb needs. Even an overdue verb
    waits for these, or it would fail for lack of a party that is about to be registered."""
    for other in run.nearest_prerequisites():
        if other.verb.spec.onboard and other.unfinished and not other.failure:
            yield other.steps[-1]


def _needs_its_day(run: VerbRun, step: DispatchStep) -> bool:
    """Whether a step must wait until its business day is open, even if no queue makes it wait."""
    if run.verb.spec.issue or run.verb.spec.attest or run.verb.spec.fix:
        return step.plan.type != "CASH_MINT"
    if run.verb.spec.settle_at is not None:
        return True
    # Sent before its day, a sale with a settlement date would reserve the cash and the securities,
    # and then be refused as too early.
    proposal = body_of(step.plan) if step.plan.priced_on else None
    return isinstance(proposal, DvpPropose) and bool(proposal.settlement_date)

"""Tests that the ledger checks a deal's conditions at every step, by changing them between steps.

A *step* is a planned transaction, and a *change* (from the module ``conditions``) is something like
a freeze of the buyer's account. The *audit* is the set of checks that judge the executed blocks.
Before a step that would succeed, each change is first tried on a preview of the block:

- If the ledger would then refuse the step, the change is made, the step is sent, and the change is
  undone. The deal stays open for the next change, and the audit judges the refusal.
- If the change would make no difference to the step, it is left in force. The step finally runs
  under all such changes together, so the audit finds any that should have stopped it.
- Any other change is *decisive*: it would end the deal differently, as when an order lapses. At
  most one is made.

The settlement of queued payments at the end of a block is treated like a step, and written as None.

Conditions that expire are tested by delay: steps come late, and a daily rate (a *fixing*) or a
vault's attestation may be renewed only after a refusal. A *remedy* is a transaction that supplies
such a missing condition.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from chainsim.explore.generate.market.conditions import LIMITS, Change, Conditions
from chainsim.explore.generate.market.disorder import SETTLEMENTS, delayed
from chainsim.explore.generate.market.small_market import with_compliance_rules
from chainsim.explore.generate.market.trials import (
    RAISED,
    DryRun,
    LedgerEffect,
    Preview,
    effect_of,
    fork,
)
from nodes.ledger import transactions as tx
from nodes.ledger.context import BlockScope
from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import OK
from scenarios.workload.base import Submission
from scenarios.workload.market.plan import Draft, Plan

type Blocks = Iterator[list[Submission]]

MAX_REMEDIES: Final = 4
"""The maximum number of missing conditions that are supplied for one step."""
OTHER_ODDS: Final = 5
"""A step that settles a deal is always tested with changes; any other step, at most once in this
many times."""
RENEWALS: Final = (tx.FxFixing, tx.PriceFixing, tx.VaultAttest)
"""Half of the runs leave these out of the plan, and send them only once a step lacks them."""


class Obstructor:
    """Sends one run's planned transactions, and changes of their conditions."""

    def __init__(self, plan: Plan, ledger: Callable[[], Ledger]) -> None:
        self._plan: Final = plan
        self._ledger: Final = ledger
        self._preview: Final = Preview(plan.genesis)
        self._seen: Final[Counter[object]] = Counter()
        """How often each case has been tested in this run; see ``_should_test``."""
        self._block: list[Submission] = []

    def blocks(self) -> Blocks:
        """Yield the run's blocks. The caller must execute each on ``ledger()`` before the next."""
        plan, time_us = self._plan, 0
        omitted = RENEWALS if plan.one_in(2) else ()
        for number, drafts in enumerate(delayed(plan)):
            self._preview.begin_block(self._ledger(), max(time_us, plan.time_us(number)))
            for draft in drafts:
                if not isinstance(draft.body, omitted):
                    yield from self._step(self._submission(with_compliance_rules(draft, plan)))
            yield from self._step(None)
            yield from self._send_or_end_block(None)
            time_us = self._preview.block.time_us

    def _step(self, step: Submission | None) -> Blocks:
        """Send a step, perhaps under changes of its conditions. None is the end of the block."""
        effect = self._send_remedies(step)
        if not step or _is_settlement(step):
            is_chosen = bool(effect.postings)
        else:
            has_accounts = any(key[0] == kinds.ACCOUNT for key in effect.entries)
            is_chosen = has_accounts and self._should_test(step.type, OTHER_ODDS)
        if effect.code == OK and is_chosen:
            yield from self._obstruct(step, effect)
        else:
            yield from self._send_or_end_block(step)

    def _send_remedies(self, step: Submission | None) -> LedgerEffect:
        """Send the remedies that a step needs to succeed, and return the effect that it then has.
        Before each remedy the step is sent once, so that the audit also judges its refusal."""
        block = self._preview.block
        effect = effect_of(block, step)
        if any(key[0] in (kinds.CLAIM, kinds.DVP) for key in effect.entries):
            self._send_accepted(Conditions(self._plan, block, effect).missing_claims())
            effect = effect_of(block, step)
        for _ in range(MAX_REMEDIES):
            remedy = effect.code != OK and Conditions(self._plan, block, effect).remedy()
            if not step or not remedy:
                break
            self._send(DryRun(block, step))
            self._send_accepted([remedy])
            effect = effect_of(block, step)
        return effect

    def _obstruct(self, step: Submission | None, effect: LedgerEffect) -> Blocks:
        """Send a step under changes of its conditions; ``effect`` is its effect without any."""
        plan = self._plan
        changes = Conditions(plan, self._preview.block, effect).changes()
        ignored: list[Change] = []
        decisive: dict[str, Change] = {}
        for change in changes:
            if not (after := self._effect_after(change, step)):
                continue
            # The end of a block has no refusal code: it is refused if it settles nothing.
            is_refused = after.code not in (OK, RAISED) or not (step or after.postings)
            if after.equals(effect):
                ignored.append(change)
            elif after.code == RAISED:
                # The ledger raised an exception. Send this very case, so that the run reports it.
                self._send_accepted(change.steps)
                yield from self._send_or_end_block(step)
                return
            elif not is_refused or not change.undo:
                decisive[change.kind] = change
            elif self._should_test((step and step.type, change.kind), 2):
                self._send_accepted(change.steps)
                yield from self._send_or_end_block(step)
                self._send_accepted(change.undo)
        # It is rare that a step exactly reaches a limit and still succeeds. So don't give up such a
        # test for a decisive change.
        is_at_limit = any(change.kind in LIMITS for change in ignored)
        if decisive and not is_at_limit and plan.one_in(2 if _is_settlement(step) else OTHER_ODDS):
            # Prefer the changes that are listed first, because few steps offer them.
            made = [plan.stream.pick(list(decisive.values())[: plan.pick(1, 2, None)])]
            self._send_accepted(made[0].steps)
        else:
            made = list(self._apply_harmless_changes(ignored, step, effect))
        yield from self._send_or_end_block(step)
        self._send_accepted(draft for change in reversed(made) for draft in change.undo)

    def _apply_harmless_changes(
        self, changes: list[Change], step: Submission | None, effect: LedgerEffect
    ) -> Iterator[Change]:
        """Make and yield each change that, together with those before it, doesn't alter the step's
        ``effect``."""
        for change in changes:
            if (after := self._effect_after(change, step)) and after.equals(effect):
                self._send_accepted(change.steps)
                yield change

    def _effect_after(self, change: Change, step: Submission | None) -> LedgerEffect | None:
        """The effect that a step would have after a change; None if the change can't be made."""
        block = fork(self._preview.block)
        for draft in change.steps:
            if not (trial := self._trial_if_accepted(block, draft)):
                return None
            trial.commit()
        return effect_of(block, step) if change.steps else None

    def _should_test(self, case: object, odds: int) -> bool:
        """Decide at random whether to test a case: once in ``odds`` times at first, and less often
        with each test of it in this run."""
        is_due = self._plan.one_in(odds * (1 + self._seen[case]) ** 2)
        if is_due:
            self._seen[case] += 1
        return is_due

    def _send_or_end_block(self, step: Submission | None) -> Blocks:
        """Send a step, or end the block. The next block begins a microsecond later."""
        if step:
            self._send(DryRun(self._preview.block, step))
        elif self._block:
            yield self._block
            self._block = []
            self._preview.begin_block(self._ledger(), self._preview.block.time_us + 1)

    def _send_accepted(self, drafts: Iterable[Draft]) -> None:
        for draft in drafts:
            if trial := self._trial_if_accepted(self._preview.block, draft):
                self._send(trial)

    def _trial_if_accepted(self, block: BlockScope, draft: Draft) -> DryRun | None:
        """Try a transaction; None if the ledger refuses it, or if a signer is no participant."""
        if not all(
            signer in self._plan.participants.parties for signer in (draft.sender, *draft.cosigners)
        ):
            return None
        trial = DryRun(block, self._submission(draft))
        return trial if trial.code == OK else None

    def _send(self, trial: DryRun) -> None:
        if trial.code == OK:
            trial.commit()
        self._block.append(trial.step)

    def _submission(self, draft: Draft) -> Submission:
        """Encode a draft as a transaction. Its reference and approvals could be used only once, but
        a step may be sent several times. So they are left out, and the approvers co-sign."""
        approvers = draft.approving.by if draft.approving else ()
        return Submission.of(0, draft.sender, draft.body, *draft.cosigners, *approvers)


def _is_settlement(step: Submission | None) -> bool:
    return not step or tx.BODIES[step.type] in SETTLEMENTS

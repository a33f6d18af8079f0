"""Decides when to resend a transaction that was refused only because an earlier one was delayed.

A scenario's *plan* lists its transactions (*steps*) in order. If a client is unresponsive, its
steps are *deferred*, and later ones go on without them. Say that A's payment to B is deferred, and
B's payment to C is then refused for lack of funds. B's step is *parked* until A's has succeeded.

A *key*, such as ``("account", "bank-a/cash")``, names something that a step provides or lacks
(``scenarios.plan.refusal_causes``). A parked step is sent again in one of three cases:

- Its *remedy* has succeeded. That is an earlier deferred step that provides a key which it lacks.
- It is *credited*: its payer has received money from a step that is planned before it.
- It was *displaced*: its money had come, but later steps spent it first. Then any new money will
  do.

A step with a ``reference`` is never resent, because the ledger would repeat its first result.
"""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from collections.abc import Callable
from itertools import takewhile
from operator import attrgetter
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.ledger.transactions import RESTRAINTS
from nodes.ledger.values.codes import E_FUNDS, E_PAUSED, OK
from scenarios.plan import refusal_causes
from scenarios.plan.refusal_causes import Key

_INDEX: Final = attrgetter("index")
_ANY: Final[Key] = ("any", "")
"""A key that every deferred step provides. Any step may set off queued payments, and so bring money
to any account."""
_LIFTING: Final = {
    order.lifted_by for order in RESTRAINTS.values() if order.stops in ("payer", "series", "market")
}
"""The types that end a freeze, a halt or a pause."""


class _Index:
    """A set of steps that can be looked up by key, in the order of the plan."""

    def __init__(self) -> None:
        self.keys: Final[dict[DispatchStep, list[Key]]] = {}
        self.steps: Final[dict[Key, list[DispatchStep]]] = defaultdict(list)

    def add(self, step: DispatchStep, keys: list[Key]) -> None:
        self.keys[step] = keys
        for key in keys:
            insort(self.steps[key], step, key=_INDEX)

    def remove(self, step: DispatchStep) -> list[Key]:
        """Remove a step if it is a member, and return its keys."""
        keys = self.keys.pop(step, [])
        for key in keys:
            steps = self.steps[key]
            del steps[bisect_left(steps, step.index, key=_INDEX)]
        return keys


class Resending:
    """The deferred steps, and the refused steps that are parked until a related one succeeds."""

    def __init__(self) -> None:
        self._open: Final = _Index()
        """The steps that have been deferred and are not done, by the keys that they provide."""
        self._parked: Final = _Index()
        """The parked steps, by the keys that they lack."""
        self._succeeded: Final[dict[Key, list[DispatchStep]]] = defaultdict(list)
        """By key: the deferred steps that provided it and have succeeded, in order of time."""
        self._uncredited: Final = _Index()
        """The steps that lacked funds and have not been credited since, by their accounts."""
        self.credited: Final[set[DispatchStep]] = set()
        """The steps that lacked funds, and have been credited since."""
        self._displaced: Final = _Index()
        """The parked steps whose funds have come, but were spent by steps that overtook them."""

    @property
    def awaits_credit(self) -> bool:
        """Whether any refused step waits for money."""
        return bool(self._uncredited.keys or self._displaced.keys)

    @property
    def has_deferred(self) -> bool:
        """Whether any unfinished step is or was deferred."""
        return bool(self._open.keys)

    def was_deferred(self, step: DispatchStep) -> bool:
        """Whether an unfinished step is or was deferred, so that refused steps may wait for it."""
        return step in self._open.keys

    def on_deferred(self, step: DispatchStep) -> bool:
        """Note a deferred step; return whether it is deferred for the first time."""
        is_first = not self.was_deferred(step)
        if is_first:
            self._open.add(step, [*refusal_causes.provided(step.plan, step.place), _ANY])
        return is_first

    def remedy(self, refused: DispatchStep) -> DispatchStep | None:
        """Return a deferred step that justifies resending ``refused``; None if the refusal is
        final.

        Preferably it is one that has already succeeded, but too late for ``refused``. Otherwise it
        is an unfinished one, and ``refused`` is parked to wait for it.
        """
        has_deferred = self._open.keys or self._succeeded
        if not has_deferred or not refusal_causes.may_be_repeated(refused.plan, refused.code):
            return None
        keys = refusal_causes.lacked(refused.plan, refused.place, refused.code)
        for key in keys:
            latest_first = reversed(self._succeeded.get(key, ()))
            for step in takewhile(lambda step: step.ended_us > refused.sent_us, latest_first):
                was_in_time = step.sent_us < step.executed_us < refused.executed_us
                if step.index < refused.index and not was_in_time:
                    return step
        return self._park(refused, keys)

    def awaited_before(self, step: DispatchStep, *, is_covered: bool) -> DispatchStep | None:
        """Return an earlier deferred step for which ``step`` should wait before its only attempt.

        If ``step`` has its funds (``is_covered``), it waits only for the lifting of a freeze, halt
        or pause. Otherwise it also waits for steps that may bring funds.
        """
        keys = refusal_causes.lacked(step.plan, step.place, E_PAUSED if is_covered else E_FUNDS)
        if step.plan.need and not is_covered:
            keys += (("account", step.plan.need.account), ("name", step.plan.need.account))
        for key in (*keys, ("type", "UNPAUSE")):
            for earlier in self._open.steps.get(key, ()):
                if earlier.index >= step.index:
                    break
                if not is_covered or earlier.plan.type in _LIFTING:
                    return earlier
        return None

    def deferred_before(self, step: DispatchStep, keys: list[Key]) -> DispatchStep | None:
        """An earlier step that was deferred, is not done, and provides one of ``keys``."""
        for steps in map(self._open.steps.get, keys):
            if steps and steps[0].index < step.index:
                return steps[0]
        return None

    def watch(self, refused: DispatchStep, code: str) -> bool:
        """Start tracking credits for a step that lacked funds and may be resent. Return whether it
        is such a step."""
        if code not in refusal_causes.UNFUNDED or not refusal_causes.may_be_repeated(
            refused.plan, code
        ):
            return False
        if refused not in self.credited and refused not in self._uncredited.keys:
            self._uncredited.add(refused, _unfunded_account_keys(refused, code))
        return True

    def unwatch(self, step: DispatchStep) -> None:
        self._uncredited.remove(step)
        self.credited.discard(step)

    def on_credit(self, account: str, position: int) -> list[DispatchStep]:
        """Note that ``account`` got money from the step at ``position`` in the plan. Mark the later
        steps that lacked funds there as credited, and unpark and return those that were parked."""
        steps = self._uncredited.steps.get(("account", account), [])
        later = steps[bisect_right(steps, position, key=_INDEX) :]
        self.credited.update(later)
        for step in reversed(later):
            self._uncredited.remove(step)
        return [step for step in reversed(later) if self._parked.remove(step)][::-1]

    def park_unfunded(self, refused: DispatchStep) -> DispatchStep | None:
        """Park a step until it is credited again, and return an earlier deferred step that may
        bring the money. If there is none, return None: the refusal is final."""
        self.credited.discard(refused)
        self.watch(refused, refused.code)
        return self._park(refused, [*_unfunded_account_keys(refused, refused.code), _ANY])

    def park_displaced(self, refused: DispatchStep) -> None:
        """Park a step whose funds were spent by later steps, until any new money replaces them."""
        self.unwatch(refused)
        self._displaced.add(refused, _unfunded_account_keys(refused, refused.code))

    def release_displaced(
        self, account: str, can_pay: Callable[[DispatchStep], bool]
    ) -> list[DispatchStep]:
        """Release the first displaced step of an account, if it can pay now."""
        steps = self._displaced.steps.get(("account", account), [])
        released = [step for step in steps[:1] if can_pay(step)]
        for step in released:
            self._displaced.remove(step)
            self.credited.add(step)
        return released

    def _park(self, refused: DispatchStep, keys: list[Key]) -> DispatchStep | None:
        if remedy := self.deferred_before(refused, keys):
            self._parked.add(refused, keys)
        return remedy

    def on_done(self, step: DispatchStep) -> list[DispatchStep]:
        """Note that a step has ended. Unpark and return the steps that may have waited for it; the
        caller must ask for their ``remedy`` again."""
        self.unwatch(step)
        affected: set[DispatchStep] = set()
        for key in self._open.remove(step):
            parked, others = self._parked.steps[key], self._open.steps[key]
            end = len(parked)
            if step.code == OK and key != _ANY:
                self._succeeded[key].append(step)
            elif others:  # steps after the next provider of this key stay parked, to wait for it
                end = bisect_right(parked, others[0].index, key=_INDEX)
            affected.update(parked[bisect_right(parked, step.index, key=_INDEX) : end])
        released = sorted(affected, key=_INDEX)
        for parked_step in reversed(released):
            self._parked.remove(parked_step)
        return released


def _unfunded_account_keys(refused: DispatchStep, code: str) -> list[Key]:
    """The keys of the accounts in which a step may have lacked funds."""
    keys = refusal_causes.lacked(refused.plan, refused.place, code)
    return [key for key in dict.fromkeys(keys) if key[0] == "account"]

"""Decides which refused steps (planned transactions) are sent again, because what they lacked has
come.

When a client is unresponsive, its steps are *deferred*: later ones go on, and may be refused for
lack of them. A *key*, such as ``("account", "bank-a/cash")``, names something that a step provides
or lacks (``scenarios.plan.refusal_causes``). A deferred step is *related* to a refusal, and may be
its
*remedy*, if it is planned earlier and provides a key that the refused step lacks.

The refused step is *parked*. It is sent again when its remedy has succeeded, or when it is
*credited*: a block brings its payer money from steps planned before it. Later money counts only to
replace funds that overtaking steps have spent. A step with a ``reference`` has only one attempt,
because the ledger keeps its first result.
"""

from __future__ import annotations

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
"""A key of every deferred step: through the ledger's queues, any step may bring money to anyone."""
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
        """The deferred steps that have succeeded, in order of time."""
        self._uncredited: Final = _Index()
        """The steps that lacked funds and have not been credited since, by their accounts."""
        self.credited: Final[set[DispatchStep]] = set()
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
        """Return a related step that succeeded in the block of the refusal or later. Failing that,
        return one that may still succeed, and park ``refused``. None: the refusal is final."""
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
        """An earlier deferred step that ``step``, which gets only one attempt, should wait for.

        That is one that may lift a freeze, halt or pause, or bring funds unless ``is_covered``.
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
        """Look out for credits if a step lacked funds and may be repeated; return whether so."""
        if code not in refusal_causes.UNFUNDED or not refusal_causes.may_be_repeated(
            refused.plan, code
        ):
            return False
        if refused not in self.credited and refused not in self._uncredited.keys:
            self._uncredited.add(refused, _accounts(refused, code))
        return True

    def unwatch(self, step: DispatchStep) -> None:
        self._uncredited.remove(step)
        self.credited.discard(step)

    def on_credit(self, account: str, position: int) -> list[DispatchStep]:
        """Note money that belongs at a position of the plan; release the parked steps it is for."""
        steps = self._uncredited.steps.get(("account", account), [])
        later = steps[bisect_right(steps, position, key=_INDEX) :]
        self.credited.update(later)
        for step in reversed(later):
            self._uncredited.remove(step)
        return [step for step in reversed(later) if self._parked.remove(step)][::-1]

    def park_unfunded(self, refused: DispatchStep) -> DispatchStep | None:
        """Park a step until it is credited anew, and return an earlier deferred step that may
        bring that about. None: there is no such step, so the refusal is final."""
        self.credited.discard(refused)
        self.watch(refused, refused.code)
        return self._park(refused, [*_accounts(refused, refused.code), _ANY])

    def park_displaced(self, refused: DispatchStep) -> None:
        """Park a step that has its funds by the plan until any money replaces them."""
        self.unwatch(refused)
        self._displaced.add(refused, _accounts(refused, refused.code))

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
        """Release and return the parked steps whose ``remedy`` must be looked up again."""
        self.unwatch(step)
        affected: set[DispatchStep] = set()
        for key in self._open.remove(step):
            parked, others = self._parked.steps[key], self._open.steps[key]
            end = len(parked)
            if step.code == OK and key != _ANY:
                self._succeeded[key].append(step)
            elif others:  # the steps behind it can still hope for it
                end = bisect_right(parked, others[0].index, key=_INDEX)
            affected.update(parked[bisect_right(parked, step.index, key=_INDEX) : end])
        released = sorted(affected, key=_INDEX)
        for parked_step in reversed(released):
            self._parked.remove(parked_step)
        return released


def _accounts(refused: DispatchStep, code: str) -> list[Key]:
    """The keys of the accounts in which a step may have lacked funds."""
    keys = refusal_causes.lacked(refused.plan, refused.place, code)
    return [key for key in dict.fromkeys(keys) if key[0] == "account"]

"""Derives what each timer of a validator did during a stall (an overlong wait), for the report.

A timer may keep firing, be postponed again and again, be pending, or have ended. This helps users
to debug a protocol whose messages the checks can't read. The input is the validator's *steps*, each
an event that it handled: (time, node, event, effects). The report is about the steps from
``recent_us`` on, which are called *recent*.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from chainsim.checks.liveness.facts.messages import kind_of
from chainsim.checks.stall_facts import TimerFacts, TimerState, Trend
from chainsim.trace.activity import Step
from consensus.common.submitter import BATCH, RESUBMIT
from consensus.declaring.external import LOOPBACK
from consensus.effects import AwaitSync, Broadcast, CancelTimer, Send, SetTimer, TimerKey
from consensus.events import Boot, Event, Receive, TimerFired
from consensus.messages import Message, Reply, Request

HOST_TIMERS: Final[dict[TimerKey, str]] = {
    BATCH: "a submission",
    RESUBMIT: "a submission",
    LOOPBACK: "its own message",
}
"""The timers that chainsim itself sets for a protocol. They are not reported, but their expiry can
trigger other timers; each is listed with the words for that trigger."""
NUMBER: Final = re.compile("(?<![A-Za-z])[0-9]+")

Trigger = tuple[str, str]
"""The event on which a timer was set or cancelled: (its name, its sender if it is a message)."""
NO_TRIGGER: Final = ("", "")


@dataclass
class _Timer:
    """The history of a group of timers with the same name, such as "round-#"."""

    due_us: dict[TimerKey, int] = field(default_factory=dict)
    """The expiry time of each timer of the group that is running."""
    set_us: int | None = None
    last_length_us: int = 0
    recent_lengths_us: list[int] = field(default_factory=list)
    recent_triggers: Counter[Trigger] = field(default_factory=Counter)
    has_fired_recently: bool = False
    end: tuple[TimerState, int, Trigger] = ("lost", 0, NO_TRIGGER)
    """(how, when, trigger) of the timer's latest end. "lost" means that a reboot removed it."""

    def facts(self, name: str, slots: int) -> TimerFacts:
        """Summarise the history for the report. ``slots`` is the number of distinct (view, height)
        pairs in the validator's recent messages, and so measures its progress."""
        state, at_us, trigger = self.end
        lengths = self.recent_lengths_us
        if self.has_fired_recently and (self.due_us or lengths[1:]):
            state, trigger = "firing", NO_TRIGGER
        elif self.due_us and lengths[1:]:
            # A timer that is set about once per view or height is merely renewed. One that is set
            # much more often is being kept from firing.
            state = "postponed" if slots <= 1 or len(lengths) > 2 * slots else "renewed"
            (kind, sender), _ = self.recent_triggers.most_common(1)[0]
            # Name the most frequent trigger, and its sender if always the same one postpones it.
            has_one_sender = sum(other == kind for other, _ in self.recent_triggers) == 1
            trigger = kind, sender if has_one_sender and state == "postponed" else ""
        elif self.due_us:
            state, trigger = "pending", NO_TRIGGER
        if not lengths and self.set_us is not None:
            lengths = [self.last_length_us]
        return TimerFacts(
            name=name,
            state=state,
            is_pending=bool(self.due_us),
            at_us=min(self.due_us.values(), default=at_us),
            set_us=self.set_us,
            trigger=trigger[0],
            sender=trigger[1],
            lengths_us=(min(lengths), max(lengths)) if lengths else (),
            trend=_trend(lengths),
        )


class Timers:
    """The timers of one validator, according to its steps."""

    def __init__(self, steps: Iterable[Step], recent_us: int) -> None:
        self._recent_us: Final = recent_us
        self._timers: Final[dict[str, _Timer]] = defaultdict(_Timer)
        self._syncs: Final[dict[TimerKey, int]] = {}
        """When each wait for the disk began; such a wait ends with a ``TimerFired`` too."""
        self._slots: Final[set[tuple[int, int]]] = set()
        self.sync_us = 0
        """The longest recent wait for the disk."""
        for at_us, _, event, effects in steps:
            self._on_event(at_us, event)
            for effect in effects:
                if isinstance(effect, AwaitSync):
                    self._syncs[effect.key] = at_us
                elif isinstance(effect, SetTimer | CancelTimer) and effect.key not in HOST_TIMERS:
                    self._on_effect(at_us, event, effect)
                elif isinstance(effect, Send | Broadcast) and at_us >= recent_us:
                    self._on_send(effect.message)

    def facts(self, running: Mapping[TimerKey, int]) -> tuple[TimerFacts, ...]:
        """Summarise each timer. ``running`` has the expiry times of the timers that run now, which
        may include some that were set before the first recorded step."""
        timers = dict(self._timers)
        for key, due_us in running.items():
            if key not in HOST_TIMERS and key not in self._syncs:
                timers.setdefault(_timer_group_name(key), _Timer({key: due_us}))
        return tuple(timers[name].facts(name, len(self._slots)) for name in sorted(timers))

    def _on_send(self, message: Message) -> None:
        if not isinstance(message, Request | Reply):
            self._slots.add(message.slot())

    def _on_event(self, at_us: int, event: Event) -> None:
        is_recent = at_us >= self._recent_us
        if isinstance(event, Boot):
            for timer in self._timers.values():
                if timer.due_us:
                    timer.due_us, timer.end = {}, ("lost", at_us, NO_TRIGGER)
        elif isinstance(event, TimerFired) and event.key in self._syncs:
            if is_recent:
                self.sync_us = max(self.sync_us, at_us - self._syncs[event.key])
        elif isinstance(event, TimerFired) and self._end(event.key, ("fired", at_us, NO_TRIGGER)):
            self._timers[_timer_group_name(event.key)].has_fired_recently = is_recent

    def _on_effect(self, at_us: int, event: Event, effect: SetTimer | CancelTimer) -> None:
        if isinstance(effect, CancelTimer):
            self._end(effect.key, ("cancelled", at_us, self._trigger(event)))
            return
        timer = self._timers[_timer_group_name(effect.key)]
        timer.due_us[effect.key], timer.last_length_us = at_us + effect.delay_us, effect.delay_us
        timer.set_us = at_us
        if at_us >= self._recent_us:
            timer.recent_lengths_us.append(effect.delay_us)
            timer.recent_triggers[self._trigger(event)] += 1

    def _end(self, key: TimerKey, end: tuple[TimerState, int, Trigger]) -> bool:
        """End the timer ``key``, and return whether it was running."""
        timer = self._timers.get(_timer_group_name(key))
        if timer is None or timer.due_us.pop(key, None) is None:
            return False
        timer.end = end
        return True

    def _trigger(self, event: Event) -> Trigger:
        if isinstance(event, Receive):
            return kind_of(event.message), event.message.sender
        if not isinstance(event, TimerFired):
            return "its start" if isinstance(event, Boot) else "a change of a link", ""
        if event.key in self._syncs:
            return "a disk sync", ""
        return HOST_TIMERS.get(event.key, f"timer {_timer_group_name(event.key)}"), ""


def _timer_group_name(key: TimerKey) -> str:
    """A timer's name with numbers replaced by "#", so that "round-3" and "round-4" are grouped."""
    return NUMBER.sub("#", key[0])


def _trend(lengths: list[int]) -> Trend:
    """Classify a timer's successive lengths. To allow for jitter, they also count as growing if the
    last third lies wholly above the first third."""
    if len(set(lengths)) <= 1:
        return "constant"
    third = (len(lengths) + 2) // 3
    is_growing = lengths == sorted(lengths) or min(lengths[-third:]) > max(lengths[:third])
    return "growing" if is_growing else "varying"

"""Faults of a node's process: it is down, frozen or slow, miscalculates, or times out early.

Each class is one ``kind`` of a scenario's ``[[faults]]``. ``scenarios.faults.base`` explains the
class variables, and ``primitives()`` returns the basic actions that the simulator carries out.
"""

from typing import Final, Literal

from consensus.declaration import Declaration
from scenarios.faults.base import NodeFault
from scenarios.faults.effects import Effect, Slowdown
from scenarios.faults.primitives import Down, Expire, Freeze, Leave, Miscalculate, Primitive, Slow
from scenarios.values.units import Duration, Factor

DOWNTIME_US = 100_000
"""The default time between a process stopping and booting again."""


class Crash(NodeFault, frozen=True, kw_only=True, tag="crash"):
    """A process dies; it boots again when the fault ends, if it ends. It loses all memory,
    unstarted work and unsent effects.

    A validator that finds its disk empty, without even the superblock from its first boot, knows
    that it has forgotten what it signed. It stays down and reports that (PBFT rule 25).
    """

    PHRASE = "{who} {was} down"
    STEADY = True
    OUTAGE = True
    REBOOTS = True

    mode: Literal["durable", "amnesia"] = "durable"
    """``durable`` keeps the disk up to the last fsync. ``amnesia`` loses all of it, and the
    validator counts as Byzantine. Having forgotten its votes, it stays down, even at a ``restart``,
    until ``rotate-key`` gives it a new key."""
    rejoins: bool = False
    """With amnesia: an operator breaks rule 25 and boots the validator from an empty disk under its
    old key. The validator can't notice, and may contradict its earlier votes."""

    def check(self) -> None:
        if self.rejoins and self.mode != "amnesia":
            raise ValueError("the field `rejoins` requires `mode` to be amnesia")

    def makes_hostile(self) -> bool:
        return self.mode == "amnesia"

    def exceeds_crash_model(self) -> bool:
        return self.rejoins

    def primitives(self) -> tuple[Primitive, ...]:
        return (Down(nodes=self.selectors(), mode="rejoins" if self.rejoins else self.mode),)


class Restart(NodeFault, frozen=True, kw_only=True, tag="restart"):
    """A process stops, unless it is already down, and boots again. It is gone for ``downtime`` and
    boots from its disk.

    Memory is lost as in a crash, but the operating system keeps running, so everything written is
    kept, synced or not. A node that is down because of a crash boots at once, and its crash ends.
    """

    PHRASE = "{who} restarted"
    STEADY = True
    SUDDEN = True
    REBOOTS = True

    downtime: Duration = DOWNTIME_US
    """The time between the process stopping and booting again."""

    def length_us(self) -> int | None:
        return self.downtime

    def check(self) -> None:
        if self.for_ is not None:
            raise ValueError("a restart takes the field `downtime` instead of `for`")
        if self.until is not None and self.every is None:
            raise ValueError("a restart takes `until` only with `every`; use the field `downtime`")
        if not self.downtime:
            raise ValueError("the field `downtime` must be above zero")

    def primitives(self) -> tuple[Primitive, ...]:
        return (Down(nodes=self.selectors(), mode="restart"),)


class Pause(NodeFault, frozen=True, kw_only=True, tag="pause"):
    """A process is alive but frozen, as under a debugger or a stalled hypervisor. It does nothing
    and loses nothing. Arriving messages wait in its queues, timers that expire fire when it
    continues, and a running fsync of its disk completes."""

    PHRASE = "{who} {was} paused"
    STEADY = True
    OUTAGE = True

    def primitives(self) -> tuple[Primitive, ...]:
        return (Freeze(nodes=self.selectors()),)


class SlowCpu(NodeFault, frozen=True, kw_only=True, tag="slow"):
    """All CPU work of a node takes longer. Work that starts during the fault takes ``factor`` times
    as long, until the fault ends."""

    PHRASE = "{who} worked slowly"
    STEADY = True

    factor: Factor
    """The multiplier of CPU time; 10.0 is ten times as slow."""

    def check(self) -> None:
        if self.factor == 0:
            raise ValueError("the field `factor` must be above zero")

    def effects(self) -> tuple[Effect, ...]:
        return (Slowdown("CPU", self.factor),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (Slow(nodes=self.selectors(), factor_ppm=self.factor),)


class LateStart(NodeFault, frozen=True, kw_only=True, tag="late-start"):
    """A node boots for the first time while the others already run. It boots ``at`` a time, or
    ``when`` something happens."""

    PHRASE = "{who} had not started yet"
    STEADY = True
    OUTAGE = True
    ENDS_THEN = True

    def check(self) -> None:
        if self.for_ is not None or self.until is not None or self.every is not None:
            raise ValueError("late-start takes no `for`, `until` or `every`, only `at` or `when`")

    def primitives(self) -> tuple[Primitive, ...]:
        return (Down(nodes=self.selectors(), mode="durable"),)


class Diverge(NodeFault, frozen=True, kw_only=True, tag="diverge"):
    """A validator computes a balance differently from all others, as non-deterministic software
    does.

    In the next block that moves money, it credits a few minor units too many. Each chosen validator
    makes a different error, so no two agree. The fault has no end: the wrong state survives a
    restart, and a switch to a standby site. Only a state transfer before the validator has noticed
    its error corrects it. The validator doesn't count as Byzantine. Under PBFT and QBFT it must
    stop voting once a stable checkpoint contradicts it. Raft never compares states. The fault works
    only with these three and their subclasses, and only in simulation.

    More than f validators may diverge. One that has stopped voting needs a new disk and key. If no
    quorum agrees on a checkpoint, the chain stalls ``consensus.window`` blocks after the last
    stable one; a run that ends before this stall passes ``liveness`` with a warning. Checks and
    figures of money use each block as correct software computes it. A difference between validators
    that this fault doesn't explain is still a violation.
    """

    PHRASE = "{who} {was} hit by a software bug"
    STEADY = True
    SUDDEN = True

    def check(self) -> None:
        if self.for_ is not None or self.until is not None or self.every is not None:
            raise ValueError("diverge has no end; remove `for`, `until` and `every`")

    def primitives(self) -> tuple[Primitive, ...]:
        return (Miscalculate(nodes=self.selectors()),)


class Prompt(NodeFault, frozen=True, kw_only=True):
    """Base class of the faults that hand an honest validator one event, and take no time."""

    STEADY = True
    SUDDEN = True
    WHY_NO_SITES = "reaches a validator wherever it runs"

    def length_us(self) -> int | None:
        return 1  # the shortest possible length

    def check(self) -> None:
        if self.for_ is not None:
            raise ValueError(f"{self.kind} takes no time; remove the field `for`")
        if self.until is not None and self.every is None:
            raise ValueError(f"{self.kind} takes `until` only with `every`")


class ChangeView(Prompt, frozen=True, kw_only=True, tag="change-view"):
    """An honest validator calls for its next view, without waiting for a time-out.

    Under QBFT it calls for its next round. Without ``node``, all validators call. The others follow
    once f+1 have called. Under PBFT, fewer callers wait for the next view change, and don't vote
    until then. A validator that is down misses the request, and a paused one calls when it
    continues. An idle QBFT network records ``new-view-entered`` only with its next proposal.

    The checks accept one change for each validator that was told. The fault works only in
    simulation, and only with PBFT, QBFT and other protocols that declare ``leaves_on_request``.
    """

    PHRASE = "{who} {was} told to call for another leader"

    def check_messages(self, protocol: Declaration) -> None:
        if not protocol.leaves_on_request:
            raise ValueError(
                "change-view needs a protocol that changes its leader on request, such as pbft or "
                "qbft; crash or isolate the leader instead, or give a variant their DECLARATION"
            )

    def primitives(self) -> tuple[Primitive, ...]:
        return (Leave(nodes=self.selectors()),)


class FireTimer(Prompt, frozen=True, kw_only=True, tag="fire-timer"):
    """One running timer of a validator expires early.

    Its clock and its other timers don't move, and it stays honest. A paused validator handles the
    timer when it continues. The checks excuse only the timing of what follows. The fault works
    under every protocol, but only in simulation.
    """

    PHRASE = "{who} had a timer expire early"

    timer: str
    """The timer's name. PBFT leaves a view on ``request`` or ``new-view``, and QBFT on ``round``;
    these run only while work waits, and ``request`` only where a client's request has arrived. Both
    also have ``batch``, ``forward``, ``status`` and ``transfer``. Raft has ``election``, ``lease``,
    ``heartbeat``, ``check-quorum``, ``batch`` and ``resubmit``. Your own protocol's timers have the
    names that it sets."""

    def primitives(self) -> tuple[Primitive, ...]:
        return (Expire(nodes=self.selectors(), timer=self.timer),)


FAMILY: Final = (Crash, Restart, Pause, SlowCpu, LateStart, Diverge, ChangeView, FireTimer)

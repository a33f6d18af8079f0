"""Draws the stages of a run for the search strategy ``stages``, and the restarts between them.

A *stage* is a fault that isolates some validators until its *cue*, an election or a decision. It
may then go on for a few ``steps`` or a time (``linger``), which leaves its ``spared`` validators
ahead.

Deep bugs, such as figure 8 of the Raft paper, need several leaders in a row. Each works with a bare
quorum, and is cut off when its work has reached some validators but not others. Faults at random
times hardly ever hit those moments. The *typical course* here does: in each stage one validator,
the favourite, gets further than the others, and the next stage has to do without it. Each run has
odds of its own (swarm testing), so some follow that course strictly and others seldom.
"""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from consensus.types import max_byzantine, quorum_size
from scenarios.faults import Fault
from scenarios.faults.process import Crash
from scenarios.faults.stage import AFTER_STAGE, Stage
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

PRIMARY: Final = "primary"
"""Stands for whichever validator leads when a stage begins."""
DECISIONS: Final = (1, 1, 1, 1, 1, 1, 2, 10)
"""The numbers of decisions that a stage may wait for."""


class Odds(NamedTuple):
    """The probabilities (in percent) and ranges with which stage faults are generated."""

    rates: tuple[int, ...]
    """The possible numbers of requests in two time-outs. Many make long logs, but a slow run."""
    lengths: tuple[int, int]
    """The smallest and the largest number of stages that are drawn at a time."""
    wait: int
    """The time-outs that usually pass until a cue; a stage gives up after ``max_wait``."""
    max_wait: int
    steps: tuple[int, ...]
    """The possible values of a stage's ``steps``, weighted by repetition."""
    elects: int
    """The probability that a typical stage without the leader waits for an election."""
    decides: int
    """The probability that any other stage waits for a decision."""


ODDS: Final = {
    # One write of a follower acknowledges an entry.
    "crash": Odds(
        rates=(1, 2, 2, 2, 4, 12),
        lengths=(6, 12),
        wait=1,
        max_wait=6,
        steps=(0, 0, 1, 1, 2, 3),
        elects=100,
        decides=50,
    ),
    # A decision takes two votes of each validator, and all of a bare quorum must have caught up.
    "byzantine": Odds(
        rates=(1, 2),
        lengths=(3, 7),
        wait=2,
        max_wait=10,
        steps=(0, 1, 1, 2, 2, 2, 2, 2, 3),
        elects=35,
        decides=85,
    ),
}


class StageDrawer:
    """Generates the sequence of random ``stage`` faults for one run."""

    def __init__(self, scenario: Scenario, model: FaultModel, stream: Stream, gap_us: int) -> None:
        """``gap_us`` is the time between two requests."""
        self._gap_us: Final = gap_us
        self.cast: Final = cast_of(scenario)
        self._stream: Final = stream
        kinds, ids, protocol = drawn_kinds(model), self.cast.ids, self.cast.protocol
        self.odds: Final = ODDS[protocol.fault_model]
        self._spare: Final = len(ids) - quorum_size(len(ids), protocol.fault_bound)
        byzantine = self.cast.hostile
        if BYZANTINE in kinds and not byzantine:
            budget = max_byzantine(len(ids), protocol.fault_bound)
            byzantine = tuple(Stream(scenario.seed, "explore/forgetful").sample(ids, budget))
        self._byzantine: Final = byzantine
        """The validators that may lose their disks between two stages."""
        self._honest: Final = tuple(id_ for id_ in ids if id_ not in byzantine)
        # The odds of this schedule, in percent.
        crashes = "crash" in kinds and protocol.has_disk
        self._restart: Final = crashes * stream.pick((0, 10, 50))
        self._forget: Final = crashes * stream.pick((0, 85, 85) if self.cast.hostile else (85,))
        self._hold: Final = stream.pick((0, 50, 100))
        self._one_way: Final = stream.pick((0, 0, 50))
        self._leader: Final = stream.pick((100, 100, 50))
        self._typical: Final = stream.pick((100, 75))

    def after(self, last: Stage | None) -> list[Fault]:
        """Draw the stage that follows ``last``, preceded by the crashes that begin with it."""
        stage = self._stage(last)
        return [*(self._restarts(stage) if last else ()), stage]

    def _chance(self, percent: int) -> bool:
        return self._stream.chance(percent * PPM // 100)

    def _stage(self, last: Stage | None) -> Stage:
        stream, timeout_us, protocol = self._stream, self.cast.timeout_us, self.cast.protocol
        needs_leader = last is None and protocol.fault_model == "crash"
        isolated = () if needs_leader else self._isolated(last)
        fields: dict[str, Any] = {"isolated": isolated, "for_": self.odds.max_wait * timeout_us}
        fields["hold"] = self._chance(self._hold)
        if isolated and self._chance(self._one_way):
            fields["direction"] = stream.pick(("in", "out"))
        lacks_leader = needs_leader or PRIMARY in isolated
        linger_us, steps = stream.pick((1, 1, 1, 4)) * timeout_us // 2, stream.pick(self.odds.steps)
        # The stage ends after an election, after some decisions, or after a fixed time.
        if lacks_leader and self._chance(self._typical * self.odds.elects // 100):
            fields["cue"] = "election"
            fields["requests"] = not (self._restart and self._chance(30))
        elif self._chance(self.odds.decides):
            fields |= {"cue": "decision", "count": stream.pick(DECISIONS)}
            # The cut is meant for the next request, and recording this decision takes a step.
            linger_us, steps = linger_us + self._gap_us, steps + stream.pick((0, 1, 1, 1))
        else:
            fields["for_"] = stream.between(1, 4) * timeout_us
        if self._chance(85):
            fields |= {"steps": steps, "spared": self._favourites(isolated)}
        if "cue" in fields and ("steps" in fields or self._chance(50)):
            fields |= {"linger": linger_us, "for_": fields["for_"] + linger_us}
        return Stage(**fields)

    def _isolated(self, last: Stage | None) -> tuple[str, ...]:
        """Pick validators to isolate: usually all but a quorum, the most advanced one first."""
        stream, ids = self._stream, self.cast.ids
        count = self._spare if self._chance(self._typical) else stream.between(0, self._spare + 1)
        names = [self._one(), *stream.sample(ids, len(ids))]
        if last is not None and self._chance(self._typical):
            names[:0] = last.spared[:1]
        return tuple(dict.fromkeys(names))[:count]

    def _favourites(self, isolated: tuple[str, ...]) -> tuple[str, ...]:
        names = [self._one(isolated) for _ in range(self._stream.pick((0, 1, 1, 1, 1, 1, 2)))]
        return tuple(dict.fromkeys(names))

    def _one(self, excluded: tuple[str, ...] = ()) -> str:
        """Pick the leader, or a random honest validator that isn't ``excluded``."""
        others = [id_ for id_ in self._honest if id_ not in excluded]
        return PRIMARY if self._chance(self._leader) or not others else self._stream.pick(others)

    def _restarts(self, stage: Stage) -> list[Fault]:
        """Generate crashes for a stage that end before the next election."""
        stream, ids = self._stream, self.cast.ids
        brief: dict[str, Any] = {"when": AFTER_STAGE, "for_": 1_000}
        faults: list[Fault] = []
        if self._byzantine and self._chance(self._forget):
            faults.append(Crash(nodes=self._byzantine, mode="amnesia", rejoins=True, **brief))
        if not stage.requests:  # empty the pools too, so that a leader has nothing to propose
            faults.append(Crash(nodes=ids, **brief))
        elif self._chance(self._restart):
            faults.append(Crash(nodes=stream.pick((ids, (PRIMARY,), (stream.pick(ids),))), **brief))
        return faults

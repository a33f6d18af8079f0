"""Draws the stages of a run for the search strategy ``stages``, and the restarts between them.

Deep bugs, such as figure 8 of the Raft paper, need several leaders in a row. Each works with a bare
quorum, and is cut off when its work has reached some validators but not others. Faults at random
times hardly ever hit those moments, so this strategy times its faults by the protocol's events.

A *stage* is a fault that isolates some validators and waits for its *cue*, an election or a
decision. After the cue, each validator may write to its disk ``steps`` more times, and then hears
nothing more. The ``spared`` validators have no such limit, so they get ahead of the others. The
stage ends ``linger`` after its cue, and the next stage begins.

In the *typical* pattern, each stage spares one validator, and the next stage isolates that one.
Each run draws its own probabilities (swarm testing), so runs follow the pattern more or less often.
"""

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
"""The numbers of decisions that a stage may wait for; repeats make a number more likely."""


class Odds(NamedTuple):
    """The probabilities (in percent) and ranges with which stage faults are generated."""

    rates: tuple[int, ...]
    """The possible loads, in requests per two time-outs. A high load makes long logs, but a slow
    run."""
    lengths: tuple[int, int]
    """The smallest and the largest number of stages that are drawn at a time."""
    wait: int
    """The number of time-outs that usually pass before a cue."""
    max_wait: int
    """The number of time-outs after which a stage ends without its cue."""
    steps: tuple[int, ...]
    """The possible values of a stage's ``steps``, weighted by repetition."""
    elects: int
    """The probability that a typical stage which lacks a leader waits for an election."""
    decides: int
    """The probability that any other stage waits for a decision."""


ODDS: Final = {
    # Keyed by fault model. Under Raft, a follower acknowledges an entry with one disk write.
    "crash": Odds(
        rates=(1, 2, 2, 2, 4, 12),
        lengths=(6, 12),
        wait=1,
        max_wait=6,
        steps=(0, 0, 1, 1, 2, 3),
        elects=100,
        decides=50,
    ),
    # A Byzantine protocol needs two votes of each validator for a decision, so it takes more steps.
    # It also waits longer, because every member of a bare quorum must first catch up.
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
        self._slack: Final = len(ids) - quorum_size(len(ids), protocol.fault_bound)
        """The number of validators that can be isolated while a quorum remains."""
        byzantine = self.cast.hostile
        if BYZANTINE in kinds and not byzantine:
            budget = max_byzantine(len(ids), protocol.fault_bound)
            byzantine = tuple(Stream(scenario.seed, "explore/forgetful").sample(ids, budget))
        self._byzantine: Final = byzantine
        """The validators that may lose their disks between two stages."""
        self._honest: Final = tuple(id_ for id_ in ids if id_ not in byzantine)
        # This run's probabilities, in percent. Multiplying by ``crashes`` makes one 0 if validators
        # must not crash.
        crashes = "crash" in kinds and protocol.has_disk
        self._restart_pct: Final = crashes * stream.pick((0, 10, 50))
        self._wipe_pct: Final = crashes * stream.pick((0, 85, 85) if self.cast.hostile else (85,))
        self._hold_pct: Final = stream.pick((0, 50, 100))
        self._one_way_pct: Final = stream.pick((0, 0, 50))
        self._lead_pct: Final = stream.pick((100, 100, 50))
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
        isolated = () if needs_leader else self._pick_isolated(last)
        fields: dict[str, Any] = {"isolated": isolated, "for_": self.odds.max_wait * timeout_us}
        fields["hold"] = self._chance(self._hold_pct)
        if isolated and self._chance(self._one_way_pct):
            fields["direction"] = stream.pick(("in", "out"))
        lacks_leader = needs_leader or PRIMARY in isolated
        linger_us, steps = stream.pick((1, 1, 1, 4)) * timeout_us // 2, stream.pick(self.odds.steps)
        # The stage ends after an election, after some decisions, or after a fixed time.
        if lacks_leader and self._chance(self._typical * self.odds.elects // 100):
            fields["cue"] = "election"
            fields["requests"] = not (self._restart_pct and self._chance(30))
        elif self._chance(self.odds.decides):
            fields |= {"cue": "decision", "count": stream.pick(DECISIONS)}
            # The cut-off should hit the next request, so wait for that too. Recording the present
            # decision usually uses up one step.
            linger_us, steps = linger_us + self._gap_us, steps + stream.pick((0, 1, 1, 1))
        else:
            fields["for_"] = stream.between(1, 4) * timeout_us
        if self._chance(85):
            fields |= {"steps": steps, "spared": self._pick_spared(isolated)}
        if "cue" in fields and ("steps" in fields or self._chance(50)):
            fields |= {"linger": linger_us, "for_": fields["for_"] + linger_us}
        return Stage(**fields)

    def _pick_isolated(self, last: Stage | None) -> tuple[str, ...]:
        """Pick validators to isolate: usually all but a quorum, including the validator that the
        last stage spared."""
        stream, ids = self._stream, self.cast.ids
        count = self._slack if self._chance(self._typical) else stream.between(0, self._slack + 1)
        names = [self._pick_node(), *stream.sample(ids, len(ids))]
        if last is not None and self._chance(self._typical):
            names[:0] = last.spared[:1]
        return tuple(dict.fromkeys(names))[:count]

    def _pick_spared(self, isolated: tuple[str, ...]) -> tuple[str, ...]:
        names = [self._pick_node(isolated) for _ in range(self._stream.pick((0, 1, 1, 1, 1, 1, 2)))]
        return tuple(dict.fromkeys(names))

    def _pick_node(self, excluded: tuple[str, ...] = ()) -> str:
        """Pick the leader, or a random honest validator that isn't ``excluded``."""
        others = [id_ for id_ in self._honest if id_ not in excluded]
        return PRIMARY if self._chance(self._lead_pct) or not others else self._stream.pick(others)

    def _restarts(self, stage: Stage) -> list[Fault]:
        """Generate the crashes that begin with a stage. They last 1 ms, so that the validators are
        back before the next election."""
        stream, ids = self._stream, self.cast.ids
        brief: dict[str, Any] = {"when": AFTER_STAGE, "for_": 1_000}
        faults: list[Fault] = []
        if self._byzantine and self._chance(self._wipe_pct):
            faults.append(Crash(nodes=self._byzantine, mode="amnesia", rejoins=True, **brief))
        # If clients are shut out, restart all validators to empty their request pools. A new leader
        # then has nothing to propose.
        if not stage.requests:
            faults.append(Crash(nodes=ids, **brief))
        elif self._chance(self._restart_pct):
            faults.append(Crash(nodes=stream.pick((ids, (PRIMARY,), (stream.pick(ids),))), **brief))
        return faults

"""Draws and runs one schedule of a protocol alone."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.model import FaultModel, resized
from chainsim.explore.protocol.adversary import Adversary
from chainsim.explore.protocol.moves import allowed_moves, draw_moves
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.replay import Recovery
from chainsim.protocol_run.run import PROTOCOL_ERRORS, Finished
from consensus.types import max_byzantine
from scenarios.rng import Stream
from scenarios.schema import Scenario, declared

SIZE_DRAWS: Final = 3
"""A schedule takes the smallest of this many sizes. Its cost grows with the square of the size, and
few bugs need a large one."""


class Schedule:
    """One schedule, whose kernel is ready to start. Its seed determines it."""

    def __init__(self, base: Scenario, model: FaultModel, seed: int) -> None:
        stream = self._stream = Stream(seed, "explore/protocol")
        if model.sizes:
            base = resized(base, min(stream.pick(model.sizes) for _ in range(SIZE_DRAWS)))
        ids = [validator.id for validator in base.validators]
        faulty = max_byzantine(len(ids), declared(base).fault_bound)
        self._allowed: Final = allowed_moves(model, is_byzantine=faulty > 0)
        self.moves: Final = draw_moves(self._allowed, stream)
        has_attacker = self.moves.twins or self.moves.lying or self.moves.echoes
        byzantine = sorted(stream.sample(ids, faulty), key=ids.index) if has_attacker else []
        self.kernel: Final = Kernel(replace(base, seed=seed), tuple(byzantine))

    def run(self) -> Finished:
        """Run until a check fails, or nothing more is to be learnt."""
        kernel = self.kernel
        try:
            with kernel.program.running(lambda: kernel.events):
                kernel.start()
                Adversary(kernel, self.moves, self._allowed, self._stream).run()
                # A runaway node reaches its limit only in a run that is as long as a full run.
                if kernel.work > kernel.events and not kernel.judge.has_failed:
                    Recovery(kernel).decides()
        except PROTOCOL_ERRORS as error:
            kernel.drop_records()
            return Finished(kernel, error)
        return Finished(kernel)

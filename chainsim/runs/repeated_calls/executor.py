"""The program of the process that executes a chain again.

It reads a pickled ``Request`` from standard input, writes the ``Results`` to standard output, and
waits for the next request. It ends when its input is closed.
"""

import faulthandler
import logging
import os
import pickle
import sys
from collections.abc import Sequence
from contextlib import chdir
from pathlib import Path
from typing import Final, NamedTuple

from chainsim.chain.origin import Origin
from chainsim.checks.safety.contract_answers import Answers, answers_of
from chainsim.runs.repeated_calls.packing import unpack
from chainsim.support.shifted_clock import ShiftedClock
from consensus.declaring.lookup import declaration_of
from consensus.messages import Batch
from consensus.support.decimals import standard_context
from nodes.ledger.execution import Ledger
from nodes.ledger.programs import PROGRAMS

MAX_STEP_S: Final = 120
"""The wall time after which this process gives up on an import or a block. The guard of users' code
counts only CPU time, but here that code may also wait for something that the run's process has."""


class Request(NamedTuple):
    """A chain to execute."""

    origin: Origin
    code: bytes
    """The contracts, from ``packing.pack``."""
    batches: Sequence[Batch]
    folder: Path
    import_path: Sequence[str]
    """The current folder and ``sys.path`` of the run, which may change from one run to the next."""
    clock_shift_s: int = 0


class Results(NamedTuple):
    """The results of executing a chain once. The name of an exception counts as a result."""

    blocks: list[bytes | str]
    """The roots of the receipts and the state after each block, up to the first exception."""
    answers: Answers
    """The values of the invariants and figures after the last block."""
    has_read_clock: bool = False

    def agrees_with(self, other: Results) -> bool:
        return (self.blocks, self.answers) == (other.blocks, other.answers)


def _execute(request: Request, clock: ShiftedClock) -> Results:
    """Raises whatever the import of the contracts raises."""
    origin = request.origin
    clock.shift_s = request.clock_shift_s
    sys.path += [folder for folder in request.import_path if folder not in sys.path]
    _begin_step()
    with standard_context():  # A module may change the decimal context.
        programs = unpack(request.code)
    for deployed in origin.genesis.contracts or ():
        PROGRAMS[deployed] = programs[deployed.id]

    protocol = declaration_of(origin.evidence_rules) if origin.evidence_rules else None
    ledger, time_us = Ledger(origin.genesis, None, origin.verifier(), protocol), 0
    blocks: list[bytes | str] = []
    clock.was_read = False
    for height, batch in enumerate(request.batches, 1):
        _begin_step()
        try:
            outcome = ledger.execute_block(height, time_us, batch)
        except Exception as error:
            return Results([*blocks, type(error).__name__], {})
        blocks.append(outcome.receipts_root + outcome.state_root)
        time_us = outcome.time_us
    answers = answers_of(programs, ledger.reader(time_us))
    return Results(blocks, answers, clock.was_read)


def _begin_step() -> None:
    """Ends this process if the next step takes too long."""
    faulthandler.dump_traceback_later(MAX_STEP_S, exit=True)


def serve() -> None:
    """Answers each request with its ``Results``, or with the text of an error in the import."""
    # The user's code may print and read, so it must not have the pipes as its standard streams.
    requests, replies = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb")
    null = os.open(os.devnull, os.O_RDWR)
    os.dup2(null, 0)
    os.dup2(null, 1)
    logging.disable()  # The run has written its log already.
    os.environ["PYTHONBREAKPOINT"] = "0"
    clock = ShiftedClock()
    os.chdir(Path.cwd().anchor)  # Windows can't delete a folder in which a process waits.
    while requests.peek():
        request: Request = pickle.load(requests)
        reply: Results | str
        try:
            with chdir(request.folder):
                reply = _execute(request, clock)
        except (Exception, SystemExit) as error:
            reply = f"{type(error).__name__}: {error}"
        faulthandler.cancel_dump_traceback_later()
        pickle.dump(reply, replies)
        replies.flush()

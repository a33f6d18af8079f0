import io
import logging
import math
from functools import partial
from pathlib import Path

import pytest
import trio
from trio.to_thread import run_sync

from chainsim.cli.real_nodes.submit import command
from chainsim.processes import log
from chainsim.support import event_loop
from tests.unit.processes.network import Network


@pytest.fixture
async def network(
    tmp_path, nursery, autojump_clock, monkeypatch, shared_signature_verdicts
) -> Network:
    assert trio.lowlevel.current_clock() is autojump_clock, "the test must name it, too"
    return Network(tmp_path / "net", nursery, autojump_clock, monkeypatch)


@pytest.fixture
def logged(monkeypatch) -> io.StringIO:
    """The log of all nodes."""
    monkeypatch.setattr(log, "_LOGGER", logging.Logger("test"))
    lines = io.StringIO()
    log.write_to(lines, "node", "info", as_json=False)
    return lines


@pytest.fixture
def blocking(monkeypatch):
    """Runs a call in a thread, and its client in the test's loop, beside the validators."""

    async def hosted(work):
        clock = trio.lowlevel.current_clock()
        clock.autojump_threshold = 0
        try:
            return await work()
        finally:
            clock.autojump_threshold = math.inf

    async def run(call):
        token = trio.lowlevel.current_trio_token()  # for threads that the call starts
        host = partial(trio.from_thread.run, hosted, trio_token=token)
        monkeypatch.setattr(event_loop, "run", host)
        clock = trio.lowlevel.current_clock()
        clock.autojump_threshold = math.inf  # time stands still while only the thread works
        try:
            return await run_sync(call)
        finally:
            clock.autojump_threshold = 0

    return run


@pytest.fixture
def submit(blocking, capsys):
    """Runs the command ``submit``, and returns its exit code and output."""

    async def run(folder: Path, *arguments: str) -> tuple[int, str]:
        code = await blocking(
            lambda: command.main([str(folder), *arguments], standalone_mode=False)
        )
        return code, "".join(capsys.readouterr())

    return run

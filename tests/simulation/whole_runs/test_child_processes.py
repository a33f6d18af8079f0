"""Child processes work under an ignored SIGCHLD, and receive every descriptor that is sent."""

import os
import signal
import socket
from collections.abc import Iterator
from contextlib import closing
from multiprocessing import Pipe
from pathlib import Path

import pytest

from chainsim.api.loading import load
from chainsim.runs.paired_runs.child_processes import Children, Forks
from chainsim.studies.planning.measuring import OF_TABLES
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.shared_run import SharedRun
from chainsim.users_protocols.external import commands
from tests.simulation.studies.screened_day import DAY
from tests.unit.cli.conftest import Chainsim, chainsim

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]


@pytest.fixture
def _sigchld_ignored() -> Iterator[None]:
    """The state in which a program starts if its parent ignores the signal."""
    before = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    yield
    signal.signal(signal.SIGCHLD, before)


@pytest.mark.usefixtures("_sigchld_ignored")
@commands.temporary_permissions()
def test_a_command_reports_the_exit_code_of_its_child_although_sigchld_was_ignored(
    chainsim: Chainsim,
) -> None:
    done = chainsim("run", "explore-protocol", "--exec", "sh -c 'exit 7'")
    assert "exited with code 7" in done.stderr


@pytest.mark.usefixtures("_sigchld_ignored")
@pytest.mark.parametrize("has_exited", [False, True])
def test_children_are_ended_and_reaped_while_sigchld_is_ignored(has_exited: bool) -> None:
    """The Python API leaves the signal as its caller has set it."""
    children = Children()
    never, _writer = Pipe(duplex=False)
    pids = [children.fork(lambda: never.poll(30)) for _ in range(2)]
    if has_exited:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
            with pytest.raises(ChildProcessError):  # after the child has exited
                os.waitpid(pid, 0)
    children.end(pids[0])
    children.reap()
    children.end_all()
    for pid in pids:
        with pytest.raises(ChildProcessError):
            os.waitpid(pid, os.WNOHANG)


def test_a_sent_descriptor_stays_open_until_the_snapshot_has_received_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The snapshot receives only after the main process has begun to wait for something."""
    gate, opener = Pipe(duplex=False)
    sent: list[int] = []
    was_open: list[bool] = []
    send_fds, recv_fds = socket.send_fds, socket.recv_fds

    def send(connection: socket.socket, data: list[bytes], descriptors: list[int]) -> int:
        sent.extend(descriptors)
        return send_fds(connection, data, descriptors)

    def receive(connection: socket.socket, size: int, count: int) -> object:
        gate.recv()
        return recv_fds(connection, size, count)

    def on_wait() -> None:
        if sent and not was_open:
            was_open.append(Path(f"/dev/fd/{sent[0]}").exists())
            opener.send(None)

    monkeypatch.setattr(socket, "send_fds", send)
    monkeypatch.setattr(socket, "recv_fds", receive)
    monkeypatch.setattr(SharedRun, "_branch", lambda *_arguments: "row")
    rows: list[RunRow] = []
    tasks = {0: (load(DAY, ("faults[0].at=2027-03-01T00:00:00",)), ())}
    with (
        gate,
        opener,
        Forks(2, on_wait) as forks,
        closing(SharedRun(tasks, forks, OF_TABLES)) as run,
    ):
        run.start(0, rows.append)
        forks.wait()
    assert (was_open, rows) == ([True], ["row"])

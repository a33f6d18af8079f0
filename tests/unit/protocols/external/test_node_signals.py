"""SIGTERM during a ``Node``'s code ends the program, and is no failure of the protocol."""

import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest

from chainsim.support.stopping import terminable
from chainsim.testing import cluster
from chainsim.users_protocols.external import ChildFailure
from tests.unit.protocols.external.node_classes import Blank

Patch = Callable[[Callable[[], object]], None]


@pytest.fixture(autouse=True)
def survive_sigterm() -> Iterator[None]:
    """The test kit repeats the run of a failed test, and its signal must not end pytest."""
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)
    yield
    signal.signal(signal.SIGTERM, before)


@pytest.fixture(params=["on_boot", "invariant"])
def run_with(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Patch:
    """Runs a cluster whose handler or invariant calls a function."""

    def run(act: Callable[[], object]) -> None:
        def method(_owner: object, _argument: object) -> None:
            act()

        is_shared = request.param == "invariant"
        monkeypatch.setattr(Blank, request.param, classmethod(method) if is_shared else method)
        cluster(protocol=Blank).run_for("1ms")

    return run


def terminate() -> None:
    signal.raise_signal(signal.SIGTERM)


def swallow() -> None:
    with suppress(BaseException):
        terminate()


def replace() -> None:
    try:
        terminate()
    finally:
        raise AssertionError("the cleanup failed")


@pytest.mark.parametrize("act", [terminate, swallow, replace])
def test_sigterm_ends_a_command_with_143(run_with: Patch, act: Callable[[], None]) -> None:
    with pytest.raises(SystemExit, match="143"), terminable():
        run_with(act)
    run_with(lambda: None)


def test_the_signal_handler_of_an_embedding_program_exits(run_with: Patch) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(15))
    with pytest.raises(SystemExit, match="15"):
        run_with(terminate)


def test_an_authors_own_exit_is_a_failure_of_the_protocol(run_with: Patch) -> None:
    with pytest.raises(ChildFailure, match="raised SystemExit"), terminable():
        run_with(lambda: sys.exit(143))

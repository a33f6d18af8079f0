"""Exchanges with a child process, line by line and in bulk."""

import sys
from collections.abc import Iterator
from contextlib import closing
from unittest.mock import Mock

import pytest

from chainsim.support.stopping import Abandoned, time_limit
from chainsim.users_protocols.external import child, commands, session, wire
from chainsim.users_protocols.external.child import Child, ChildFailure
from chainsim.users_protocols.external.session import Session
from scenarios.support import shell

GREET = """
import os, sys, time
os.read(0, 99)
os.write(1, b'{"version":1,"fault_model":"crash","links":"datagram"}\\n')
"""
ECHO = "for line in sys.stdin.buffer: os.write(1, line)"
ONE_ANSWER_PER_READ = "while os.read(0, 9999): os.write(1, b'[]\\n')"
ONE_ANSWER_PER_LINE = "for line in sys.stdin: print([], flush=True)"


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def command(program: str) -> str:
    return shell.join([sys.executable, "-S", "-c", f"exec({GREET + program!r})"])


def test_answer_that_arrives_in_pieces_is_joined() -> None:
    program = "input(); os.write(1, b'[1,'); time.sleep(0.02); os.write(1, b'2]\\n'); input()"
    with closing(Child(command(program))) as slow:
        assert slow.exchange(b"{}") == b"[1,2]"
        assert slow.is_ready


def test_two_lines_for_one_event_are_malformed() -> None:
    talkative = Child(command("input(); os.write(1, b'[]\\n[]\\n'); input()"))
    with pytest.raises(ChildFailure, match="several lines for one event"):
        talkative.exchange(b"{}")


def test_exchanges_with_a_prompt_child_can_be_stopped() -> None:
    with closing(Child(command(ECHO))) as echo, time_limit(0), pytest.raises(Abandoned):
        _ = [echo.exchange(b"[]") for _ in range(child.CHECKPOINT_EVERY)]


def test_bulk_replay_can_be_stopped() -> None:
    with closing(Child(command(ECHO))) as echo, time_limit(0), pytest.raises(Abandoned):
        echo.repeats([(b"[]", b"[]")])


@pytest.mark.parametrize(("last", "is_repeated"), [(b"end", True), (b"END", False), (b"en", False)])
def test_bulk_replay_compares_every_answer_of_a_transcript_longer_than_the_pipes(
    last: bytes, is_repeated: bool
) -> None:
    transcript = [(b"%0999d" % number,) * 2 for number in range(200)]
    with closing(Child(command(ECHO))) as echo:
        assert echo.repeats([*transcript, (b"end", last)]) == is_repeated


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "processes"),
    [(ONE_ANSWER_PER_LINE, [1, 1]), (ONE_ANSWER_PER_READ, [2, 1])],
    ids=["lines", "reads"],
)
def test_determinism_check_falls_back_to_single_lines_for_a_child_that_needs_them(
    program: str, processes: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(session, "_line_by_line", set())
    if program == ONE_ANSWER_PER_READ:
        monkeypatch.setattr(child, "BULK_SILENCE_S", 0.05)
    run = Session(commands.resolved_name(f"exec:{command(program)}"), 0, lambda *_: [])
    for now_us in range(3):
        run.ask(wire.Timer(1, now_us, "tick"))
    start = Mock(wraps=Child)
    monkeypatch.setattr(commands, "Child", start)
    for count in processes:
        start.reset_mock()
        assert run.check_determinism(has_failed=True, must_return=False) == ""
        assert start.call_count == count
    run.close()

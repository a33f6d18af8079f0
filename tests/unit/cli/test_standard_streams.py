"""Closed, broken and full standard streams, and the encoding of JSON."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from chainsim.cli.common import output
from tests.unit.cli.conftest import environment

needs_full_device = pytest.mark.skipif(
    not Path("/dev/full").exists(), reason="Linux has a disk that is always full"
)
PROTECTED = (
    "import os, sys\nfrom chainsim.support import standard_streams\nstandard_streams.protect()\n"
)


def exit_code(redirections: str, *arguments: str, **options) -> int:
    """Runs Python with a shell's redirections."""
    command = ["sh", "-c", f'exec "$@" {redirections}', "sh", sys.executable, *arguments]
    return subprocess.run(command, env=environment(), check=False, **options).returncode


@pytest.fixture
def closed_pipe():
    """The writing end of a pipe that has no reader."""
    reading, writing = os.pipe()
    os.close(reading)
    yield writing
    os.close(writing)


@pytest.mark.slow
@pytest.mark.parametrize(
    "redirections",
    [
        "<&-",
        ">&-",
        "2>&-",
        "<&- >&- 2>&-",
        "0>/dev/null 1</dev/null 2</dev/null",
        pytest.param("2>/dev/full", marks=needs_full_device),
    ],
)
def test_unusable_stream_raises_nothing_and_leaves_its_number_to_no_file(redirections: str) -> None:
    program = PROTECTED + (
        "assert sys.stdin.read() == ''\n"
        "print('result', flush=True); print('note', file=sys.stderr, flush=True)\n"
        "assert os.open(os.devnull, os.O_RDONLY) > 2\n"
        "assert all(map(os.get_inheritable, range(3)))\n"
        "assert standard_streams.take_output_error() is None\n"
        "sys.exit(3)"
    )
    assert exit_code(redirections, "-c", program, stdin=subprocess.DEVNULL) == 3


@pytest.mark.slow
def test_run_with_all_streams_closed_is_stored_and_exits_0(tmp_path: Path, small: str) -> None:
    assert exit_code("<&- >&- 2>&-", "-m", "chainsim", "run", small, cwd=tmp_path) == 0
    assert len(list(tmp_path.glob("runs/*/summary.json"))) == 1


@pytest.mark.slow
def test_worker_process_can_print_to_a_closed_pipe(closed_pipe: int) -> None:
    program = (
        "from chainsim.explore.sweep.pools import Workers\n"
        "with Workers(1) as pool: pool.submit(print, 'text', flush=True).result()"
    )
    assert exit_code("", "-c", program, stdout=closed_pipe) == 0


@pytest.mark.slow
def test_non_blocking_pipe_receives_all_output() -> None:
    program = PROTECTED + "os.set_blocking(1, False); print('x' * 1_000_000, end='')"
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, env=environment(), capture_output=True, check=True)
    assert len(done.stdout) == 1_000_000


@pytest.mark.parametrize("encoding", ["latin-1", "ascii", "utf-16"])
@pytest.mark.parametrize(
    ("text", "expected"),
    [("Zürich ₨", "Zürich ₨"), ("Z\udcfcrich", "Z\ufffdrich"), ("Z\udcc3\udcbcrich", "Zürich")],
    ids=["text", "undecodable", "utf-8-in-an-ascii-locale"],
)
def test_json_is_utf_8_in_any_locale(monkeypatch, encoding: str, text: str, expected: str) -> None:
    printed = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(printed, encoding))
    output.write_json({"paths": [text], text: 1})
    assert json.loads(printed.getvalue().decode()) == {"paths": [expected], expected: 1}

"""Runs the commands in the README's code blocks, in order, as a new user would."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from scenarios.loader import shipped
from tests.cases import sized
from tests.docs.pages import ROOT, Session, blocks, shell_lines
from tests.live.person import Person
from tests.unit.cli.conftest import SMALL
from tests.unit.cli.stress_market import MARKET

FINDS_A_BUG = "--stop-on-failure"
RUN_ELSEWHERE = (
    "make run",
    "new bill",
    "bill.toml",
    "role:exchange",
    FINDS_A_BUG,
    "--live",
    "--real",
)
"""Transcripts and the test of HotStuff run the first five, and ``tests/live/`` the other two."""


def run(command: str, session: Session) -> tuple[int, str]:
    """Runs a README command and returns its exit code and output."""
    words = shlex.split(command)
    if words[1:] == ["run", "--live"]:  # its 45 minutes would outlast the terminal's timeout
        words += ["--set", "duration=40s", "--set", "workload[0].stop=12s"]
    if "--live" in words:
        with Person(session.folder, "-m", *words) as terminal:
            terminal.sees("NOW")
            terminal.press("+" * 10)
            screen = terminal.sees("RESULT")
            terminal.press("q")
            return terminal.ends(), screen
    if words[0] == "make":
        # Use the real recipes, but this interpreter instead of a newly installed environment.
        python = shlex.join(["env", f"PYTHONPATH={ROOT}", sys.executable])
        words += ["-f", str(ROOT / "Makefile"), "INSTALL=true", f"PY={python}"]
    done = subprocess.run(
        words, cwd=session.folder, env=session.environment, capture_output=True, check=False
    )
    return done.returncode, (done.stdout + done.stderr).decode()


def commands() -> list[str]:
    """The README's commands without filters such as ``| tail``, which would hide the exit code."""
    lines = (line.partition(" | ")[0] for line in shell_lines(ROOT / "README.md"))
    return [line for line in dict.fromkeys(lines) if line != "make test"]


def shortened(command: str) -> str:
    """A command with two seeds or few outages, and a small scenario in place of a shipped one."""
    if found := re.match(r"chainsim (?:run|stress|explore) (\S+)", command):
        assert found[1] in shipped()
        small = "market.toml --every 3h" if " stress " in command else "small.toml"
        command = command.replace(found[1], small, 1)
    return re.sub(r"--seeds \d+", "--seeds 2 --jobs 1", command)


@pytest.mark.timeout(sized(600, 3600))
def test_every_readme_command_exits_0_unless_it_finds_a_bug(tmp_path: Path) -> None:
    """Below full size, other tests run the commands in ``RUN_ELSEWHERE``."""
    (tmp_path / "small.toml").write_text(SMALL)
    (tmp_path / "market.toml").write_text(MARKET)
    short = [shortened(it) for it in commands() if not any(map(it.endswith, RUN_ELSEWHERE))]
    session = Session(tmp_path)
    for command in sized(short, commands()):
        code, output = run(command, session)
        assert code == (3 if command.endswith(FINDS_A_BUG) else 0), f"{command}\n{output}"


def test_the_readmes_test_of_a_cheating_leader_passes() -> None:
    [example] = (it for it in blocks((ROOT / "README.md").read_text()) if it.language == "python")
    names: dict[str, object] = {}
    exec(example.text, names)
    [test] = (value for name, value in names.items() if name.startswith("test_"))
    test()

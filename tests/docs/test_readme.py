"""Runs the commands in the README's code blocks, in order, as a new user would."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.cases import sized
from tests.docs.pages import ROOT, Session, blocks, save_files, shell_lines
from tests.live.person import Person

pytestmark = pytest.mark.slow

RUN_ELSEWHERE = (
    "make test",
    "python3 -m venv",
    "pip install",
    "chainsim designs",
    "chainsim explore",
)
"""CI runs the first, and ``make wheel`` installs with pip. ``test_pages.py`` runs the last two, and
compares their output with the page."""
README = (ROOT / "README.md").read_text("utf-8")


def run(command: str, session: Session) -> tuple[int, str]:
    """Runs a README command and returns its exit code and output."""
    words = shlex.split(command)
    if "--live" in words:
        [crash] = re.findall(r'type "(:.+)"', README)
        with Person(session.folder, "-m", *words) as terminal:
            terminal.sees("╭ money")
            terminal.press(f"++{crash}\r")
            screen = terminal.sees("Exchange B is down")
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
    lines = shell_lines(ROOT / "README.md")
    return [line for line in lines if not line.startswith(RUN_ELSEWHERE)]


@pytest.mark.timeout(sized(600, 3600))
def test_every_readme_command_ends_as_the_page_says(tmp_path: Path) -> None:
    session = Session(tmp_path)
    save_files(README, tmp_path)
    for command in commands():
        code, output = run(command, session)
        assert code == (130 if "--live" in command else 0), f"{command}\n{output}"
        if command.startswith(("chainsim run", "make run")) and "--live" not in command:
            assert "✓ everything holds" in output, f"{command}\n{output}"


def test_the_readmes_contract_passes_its_scenario_and_its_fix_ends_the_bug(tmp_path: Path) -> None:
    session = Session(tmp_path)
    save_files(README, tmp_path)
    code, output = run("chainsim run fee.toml", session)
    assert code == 0, output

    [fix] = re.findall(r"The fix is `(.+?)`", README)
    contract = tmp_path / "fee.py"
    contract.write_text(contract.read_text("utf-8").replace("fee = amount / 100", fix), "utf-8")
    code, output = run("chainsim explore fee.toml --calls 500 --seeds 0", session)
    assert code == 0, output


def test_the_readmes_test_passes_and_fails_without_its_crash(pytester) -> None:
    [example] = (it.text for it in blocks(README) if "def test_" in it.text)
    pytester.makepyfile(test_ledger=example, test_broken=example.replace('c.crash("r0")', ""))
    result = pytester.runpytest("-p", "chainsim.pytest_plugin")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["E *assert 'r0' == 'r1'"])

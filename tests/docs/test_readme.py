"""Runs the commands in the README's code blocks, in order, as a new user would."""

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
from tests.unit.cli.stress_market import MARKET

pytestmark = pytest.mark.slow

FINDS_A_BUG = "--stop-on-failure"
RUN_ELSEWHERE = ("make run", FINDS_A_BUG, "--real", "--duration 2s")
"""The tests of shipped scenarios, HotStuff, real processes and the pages run these commands."""
EXIT_CODES = {FINDS_A_BUG: 3, "--live": 130}
"""The codes other than 0, by a command's last word. The user quits the dashboard early."""
VERDICTS = {
    "vault-shortfall": "! no violation found, but a vault reported a shortfall",
    "front-running": "! no violation found, but the faults changed final balances",
}
"""The verdicts of runs other than "everything holds", by a command's last word."""
README = (ROOT / "README.md").read_text("utf-8")


def run(command: str, session: Session) -> tuple[int, str]:
    """Runs a README command and returns its exit code and output."""
    words = shlex.split(command)
    if "--live" in words:
        cheat, expel = re.findall(r"`(:\w[^`]+)`", README)
        with Person(session.folder, "-m", *words) as terminal:
            terminal.sees("╭ money")
            terminal.press(f"++{cheat}\r")
            terminal.sees("Exchange B is Byzantine: it signed conflicting votes")
            terminal.press(f"{expel}\r")
            screen = terminal.sees("exchange-b no longer votes", "All 4 validators take part")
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
    """A command in which a stress test takes a small market and few outages."""
    if found := re.fullmatch(r"chainsim stress (\S+)", command):
        assert found[1] in shipped()
        return "chainsim stress small.toml --every 3h --targets city:north,birch"
    return command


@pytest.mark.timeout(sized(600, 3600))
def test_every_readme_command_ends_as_the_page_says(tmp_path: Path) -> None:
    """Below full size, other tests run the commands in ``RUN_ELSEWHERE``."""
    (tmp_path / "small.toml").write_text(MARKET)
    short = [shortened(it) for it in commands() if not any(map(it.endswith, RUN_ELSEWHERE))]
    session = Session(tmp_path)
    session.save_scenarios(README)
    for command in sized(short, commands()):
        code, output = run(command, session)
        assert code == EXIT_CODES.get(command.split()[-1], 0), f"{command}\n{output}"
        if command.startswith("chainsim run") and not {"--live", "--rate"} & set(command.split()):
            verdict = VERDICTS.get(command.split()[-1], "✓ everything holds")
            assert verdict in output, f"{command}\n{output}"


def test_the_readmes_tests_pass_and_fail_once_their_subjects_are_broken(pytester) -> None:
    [example] = (it.text for it in blocks(README) if it.language == "python")
    broken = example.replace('hold("commit", view=0)', 'hold("commit")')  # nothing becomes final
    broken = broken.replace(", quorum=3", "")  # nothing forks
    broken = broken.replace(', reference="invoice-1"', "")  # the retry pays again
    Session(pytester.path).save_scenarios(README)
    pytester.makepyfile(test_ledger=example, test_broken=broken)
    options = "-p", "chainsim.pytest_plugin"
    result = pytester.runpytest(*options, "-rf")
    result.assert_outcomes(passed=3, failed=3)
    result.stdout.fnmatch_lines(["E *DID NOT RAISE*", "E *assert 39999998000 == 39999999000"])


def test_the_readmes_recipe_pays_coupons_and_repays_the_bill(tmp_path: Path) -> None:
    recipe = re.search(r"add `(workload = .*?)`, and a `duration`.*?`(.*?)`", README, re.DOTALL)
    assert recipe is not None
    session = Session(tmp_path)
    session.save_scenarios(README)
    with (tmp_path / "market.toml").open("a") as market:
        market.write(f"{recipe[1]}\nduration = {recipe[2]}\n")
    code, output = run("chainsim run market.toml --verbose", session)
    assert code == 0, output
    for payment in ("redemption of BILL", "coupon 1 of BOND", "coupon 1 of SUKUK"):
        assert re.search(rf"{payment} .* on time", output), output

"""The words of other tools lead to the right command or option."""

import shlex

import click
import pytest

from chainsim.cli.group import COMMANDS, cli
from chainsim.cli.guesses import USUAL_WORDS
from scenarios.loader import load
from tests.unit.cli.conftest import Chainsim

OPTION_ROWS = [row for row in USUAL_WORDS if row.startswith("-")]


@pytest.mark.parametrize(
    ("guess", "right"),
    [
        ("init bank", "new bank"),
        ("init", "new my-market"),
        ("diff a b", "compare a b"),
        ("watch quick --live", "run quick --live"),
        ("balance @last bank-a", "show @last bank-a"),
        ("faults programme", "run --fault help"),
        ("programme --rate 5", "run programme --rate 5"),
        ("tiny.toml", "run tiny.toml"),
        ("--json list", "list --json"),
        ("--fault 'crash v1'", "run --fault 'crash v1'"),
        ("run --dry-run", "validate FILE"),
        ("verify", "verify @last"),
        ("-V", "--version"),
        ("compare --protocols a,b", "run programme --vary consensus.protocol=pbft,qbft"),
    ],
)
def test_a_guess_is_refused_with_a_command_to_copy(
    chainsim: Chainsim, guess: str, right: str
) -> None:
    done = chainsim(*shlex.split(guess))
    assert (done.returncode, done.stdout) == (2, "")
    assert f"chainsim {right}\n" in done.stderr


@pytest.mark.parametrize(
    ("guess", "named"),
    [
        ("run --threshold 1s", ["--limit"]),
        ("run -n 4", ["--validators", "--jobs"]),
        ("explore -j 4", ["--jobs"]),
        ("explore --nodes 4", ["--validators"]),
        ("explore --latency 1s", ["--set"]),
        ("list --threshold 1s", []),
    ],
)
def test_an_unknown_option_names_only_options_of_that_command(
    chainsim: Chainsim, guess: str, named: list[str]
) -> None:
    lines = chainsim(*guess.split()).stderr.splitlines()
    assert [line.split()[0] for line in lines if line.startswith("  -")] == named


@pytest.mark.parametrize(
    ("guess", "named"),
    [
        ("check x", ["validate x", "verify x"]),
        ("list faults", ["run --fault help"]),
        ("show BOND", ["show @last BOND"]),
    ],
)
def test_an_ambiguous_guess_names_each_meaning(
    chainsim: Chainsim, guess: str, named: list[str]
) -> None:
    done = chainsim(*guess.split())
    assert done.returncode == 2
    assert [line for line in named if f"chainsim {line}" not in done.stderr] == []


@pytest.mark.parametrize(
    ("guess", "same"),
    [
        ("help", "--help"),
        ("help new", "new --help"),
        ("version", "--version"),
        ("list scenarios", "list"),
        ("show", "show @last"),
        ("report", "report @last"),
    ],
)
def test_a_harmless_guess_works_at_once(chainsim: Chainsim, guess: str, same: str) -> None:
    done, expected = chainsim(*guess.split()), chainsim(*same.split())
    assert (done.stdout, done.stderr) == (expected.stdout, expected.stderr)


@pytest.mark.slow
def test_the_table_suggests_only_what_exists() -> None:
    context = click.Context(cli)
    commands = {name: cli.get_command(context, name) or cli for name in COMMANDS}
    options = {name for it in (cli, *commands.values()) for p in it.params for name in p.opts}
    assert {row.split()[0] for row in OPTION_ROWS} <= options
    load("quick", [row.split()[1] for row in OPTION_ROWS if row.startswith("--set ")])
    for row in USUAL_WORDS.keys() - OPTION_ROWS:
        name, *arguments = row.replace("{", "").replace("}", "").split()
        commands[name].make_context(name, arguments)
    assert not {word for words in USUAL_WORDS.values() for word in words.split(", ")} & {*COMMANDS}

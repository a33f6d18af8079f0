"""The commands' messages about ``consensus.quorum``."""

import json
import shlex

import pytest

from chainsim.support.exit_codes import ExitCode
from chainsim.trace.unsafe_quorum import FORKING_RUN

pytestmark = pytest.mark.slow


def words(result) -> str:
    return " ".join((result.stdout + result.stderr).split())


def test_a_run_without_a_fork_says_so_and_prints_a_command_that_forks(chainsim):
    short = words(chainsim("run", "sandbox", "--set", "consensus.quorum=2"))
    assert "the certificates are too short, but nothing forked" in short
    assert FORKING_RUN in short
    assert "must have 3 votes, but has 2" in words(chainsim("verify", "@last"))

    forked = words(chainsim(*shlex.split(FORKING_RUN)))
    assert "the ledger forked at block" in forked
    assert "nothing forked" not in forked
    inquiry = words(chainsim("forensics", "@last"))
    assert "Provably guilty: none. The setting consensus.quorum = 2 is unsafe" in inquiry
    assert (
        json.loads(chainsim("forensics", "@last", "--json").stdout)["unsafe_quorum"]["needed"] == 3
    )


@pytest.mark.parametrize(
    "command",
    ["run sandbox --real", "deploy sandbox --out net", "seats sandbox", "attack sandbox ministry"],
)
def test_commands_that_need_the_correct_quorum_refuse_the_setting(command, chainsim):
    result = chainsim(*command.split(), "--set", "consensus.quorum=3")
    assert result.returncode == ExitCode.USAGE
    assert "consensus.quorum" in result.stderr

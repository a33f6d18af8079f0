"""Real processes follow ``consensus.leaders``."""

import re

import pytest

from chainsim.cli.entry import main

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "real-leaders"
duration = "60s"
validators = 4
consensus = { leaders = ["v3", "v2"], request_timeout = "500ms", view_change_timeout = "1s" }
faults = ["crash node=v3 at=0s"]
workload = [{ kind = "transfers", rate = "4/s", start = "1s", stop = "2s" }]
"""


def test_a_listed_validator_replaces_a_killed_leader_and_the_chain_verifies(
    tmp_path, monkeypatch, capsys
):
    def chainsim(*arguments):
        with pytest.raises(SystemExit) as end:
            main(list(arguments))
        assert end.value.code == 0
        return capsys.readouterr().out

    monkeypatch.chdir(tmp_path)
    (tmp_path / "leaders.toml").write_text(SCENARIO)
    chainsim("run", "leaders.toml", "--real")
    assert "is intact" in chainsim("verify", "@last")
    assert re.search(r"proposer +v2\n", chainsim("show", "@last", "1"))

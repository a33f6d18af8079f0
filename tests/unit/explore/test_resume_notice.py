"""``--resume`` says why it runs seeds again."""

import pytest

from tests.unit.cli.tiny_nodes import Selfish
from tests.unit.protocols.external.support import cli

pytestmark = pytest.mark.slow


def test_resuming_after_a_failure_says_that_failures_run_again(tmp_path, capsys):
    protocol = f"consensus.protocol={Selfish.__module__}:Selfish"
    sweep = ("explore", "explore-protocol", "--set", protocol, "--strategy", "protocol")
    sweep += ("--no-shrink", "--jobs", "1", "--out", str(tmp_path))
    assert cli(*sweep, "--seeds", "1") == 3
    assert cli(*sweep, "--seeds", "1", "--resume") == 3
    assert "The saved batches had failures" in capsys.readouterr().err
    assert cli(*sweep, "--seeds", "1:2", "--resume") == 3
    assert "no result for this range" in capsys.readouterr().err

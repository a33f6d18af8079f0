"""A command says which run ``@last`` or a prefix stands for."""

import json
import shutil
from pathlib import Path

import pytest

from tests.unit.cli.conftest import ROOT

pytestmark = pytest.mark.slow

NAME = "fork-bond-1-86045493"
EVIDENCE = f"runs/{NAME}/evidence/forensics-01-exchange-a-conflicting-commit.json"


@pytest.mark.parametrize(
    "command", [("show",), ("verify",), ("forensics",), ("verify", EVIDENCE, "--run")]
)
def test_run_is_named_unless_the_user_named_it_or_wants_json(chainsim, command):
    shutil.copytree(ROOT / "tests/stored/d26e56b" / NAME, Path("runs", NAME))
    for argument, is_named in (("@last", True), ("fork-b", True), (f"runs/{NAME}", False)):
        assert (f" {NAME}.\n" in chainsim(*command, argument).stdout) == is_named
    assert json.loads(chainsim(*command, "@last", "--json").stdout)

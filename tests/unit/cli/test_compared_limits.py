"""``--limit`` applies to each run of a comparison."""

import csv
from pathlib import Path

import pytest

from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.slow


@pytest.mark.diagonal
@pytest.mark.parametrize(
    "compared", ["--validators=4,7", "--protocol=pbft,raft", "--vary=seed=1,2"]
)
@pytest.mark.parametrize(("bound", "code"), [("1us", 1), ("10s", 0)])
def test_any_missed_limit_fails_a_comparison(
    chainsim: Chainsim, small: str, compared: str, bound: str, code: int
) -> None:
    limits = (f"--limit=finality_p99 <= {bound}", "--limit=height > 0")
    done = chainsim("run", small, compared, *limits, "--jobs=1", "--junit=runs.xml")
    assert done.returncode == code
    assert Path("runs.xml").read_text("utf-8").count("<failure") == 2 * code


def test_only_the_row_that_misses_a_limit_is_unmet(chainsim: Chainsim, small: str) -> None:
    options = ("--fault=crash nodes=v2,v3 at=1s for=5s", "--limit=finality_p50 <= 3s")
    done = chainsim("run", small, "--validators=4,7", *options, "--jobs=1", "--csv")
    rows = csv.DictReader(done.stdout.splitlines())
    assert [row["verdict"] == "unmet" for row in rows] == [True, False]
    assert done.returncode == 1


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--burst", "require a search"),
        ("--time=1m", "require a search"),
        ("--screen", "--limit doesn't work with"),
        ("--rank=height", "--limit doesn't work with"),
        ("--vary=faults[0].at=every:2h", "--limit doesn't work with"),
        ("--limit=speed < 1", 'unknown figure "speed"'),
    ],
)
def test_comparison_with_a_limit_refuses_what_it_would_ignore(
    chainsim: Chainsim, small: str, option: str, message: str
) -> None:
    done = chainsim("run", small, "--validators=4,7", "--limit=height > 0", option)
    assert done.returncode == 2
    assert message in done.stderr

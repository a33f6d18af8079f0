"""Terminals and pipes get the short summary, and --verbose prints the full one."""

import shutil
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.results.values.money.obligations import Obligations, Total
from chainsim.results.values.summary import CheckLine, ExpectationLine, FaultLine
from tests.docs.pages import Session
from tests.golden.sample_summary import GOOD
from tests.unit.cli.conftest import Chainsim
from tests.unit.cli.printed import brief

pytestmark = pytest.mark.slow


@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
@pytest.mark.parametrize(
    "command",
    [
        "run small.toml",
        "run small.toml --vary consensus.protocol=pbft,qbft --jobs 1",
        "attack programme role:exchange --jobs 1",
    ],
)
def test_a_pipe_gets_what_a_terminal_shows(
    chainsim: Chainsim, tmp_path: Path, small: str, command: str
) -> None:
    session = Session(tmp_path)
    shown = session.run(f"chainsim {command} 2>/dev/null")
    shutil.rmtree(tmp_path / "runs", ignore_errors=True)  # so that the folder gets the same name
    assert session.run(f"chainsim {command} 2>/dev/null | cat") == shown
    assert len(chainsim(*command.split(), "--verbose").stdout.split()) > len(shown.split())


def test_the_summary_is_short_unless_verbose(chainsim: Chainsim, small: str) -> None:
    short = chainsim("run", small, "--set", "expect.min_height=999")
    assert short.returncode == 1
    assert len(short.stdout.splitlines()) < 24
    assert "min_height: wanted at least 999" in short.stdout
    assert "exactly-once" not in short.stdout
    for command in (("run", small), ("replay", "@last")):
        assert "exactly-once" not in chainsim(*command).stdout
        assert "exactly-once" in chainsim(*command, "--verbose").stdout


def test_short_summary_does_not_grow_with_the_number_of_nodes_faults_and_failures() -> None:
    def large(n: int) -> str:
        ids = tuple(f"node{k}x" for k in range(n))
        return brief(
            replace(
                GOOD,
                nodes=tuple(replace(GOOD.nodes[0], id=it, up=False) for it in ids),
                faults=(FaultLine(kind="crash", nodes=ids, from_us=1),) * n,
                checks=tuple(
                    CheckLine(name=it, kind="money", ok=False, detail="a b " * 50) for it in ids
                ),
                expectations=tuple(
                    ExpectationLine(name=it, ok=False, wanted="1", got="2") for it in ids
                ),
            )
        )

    assert len(large(50).splitlines()) == len(large(90).splitlines())
    assert "47 more checks" in large(50)
    assert "47 more expectations" in large(50)


def test_short_summary_shows_an_unpaid_coupon_although_all_checks_hold() -> None:
    unpaid = Total(
        kind="coupon",
        series="B-5Y",
        reference="4",
        outcome="unpaid",
        count=2,
        amount=123_456,
        currency="PKR",
        due_date=None,
        late_minutes=120,
    )
    paid = replace(unpaid, outcome="on-time", amount=100_000, late_minutes=0)
    owed = Obligations(counts={"unpaid": 5, "on-time": 4}, totals=(unpaid, paid, paid))
    text = brief(replace(GOOD, settlement=replace(GOOD.settlement, obligations=owed)))
    assert "4 of 9 settled, for 2,000.00 PKR" in text
    assert "failed at least 1,234.56 PKR (5 settlements)" in " ".join(text.split())
    assert text.splitlines()[2].startswith("At least 1,234.56 PKR failed to settle")
    assert "! no violation found" in text

"""A terminal gets the short summary; --verbose and pipes get the full one."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from chainsim.cli.common import output
from chainsim.results.values.money.obligations import Obligations, Total
from chainsim.results.values.summary import CheckLine, ExpectationLine, FaultLine
from tests.golden.sample_summary import GOOD
from tests.unit.cli.conftest import Chainsim
from tests.unit.cli.printed import brief

pytestmark = pytest.mark.slow


def test_terminal_gets_the_short_summary_unless_verbose(
    chainsim: Chainsim, small: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    piped = chainsim("run", small, FORCE_COLOR="1").stdout
    assert "exactly-once" in piped
    monkeypatch.setattr(output, "on_terminal", lambda: True)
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

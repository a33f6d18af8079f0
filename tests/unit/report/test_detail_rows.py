"""The exact text of the detail rows that no simulated run of the tests needs."""

import pytest
from msgspec.structs import replace

from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.highlights import Attack, Highlights
from chainsim.results.values.summary import RunSummary
from tests.unit.report.summaries import FORKED, PASSED, QUIET, check


def details(summary: RunSummary, label: str) -> list[str]:
    return [row.text for row in overview_of(summary).details if row.label == label]


@pytest.mark.parametrize(
    ("event", "text"),
    [
        ("disk-repaired", "mof found and discarded damaged data on restarting"),
        ("state-piece-refused", "mof rejected wrong pieces of the ledger while catching up"),
        ("state-transferred", "mof fetched the ledger's state from the others to catch up"),
    ],
)
def test_a_repair_is_told_unless_safety_was_violated(event: str, text: str) -> None:
    highlights = Highlights(repairs={event: ("mof",)})
    assert details(replace(QUIET, highlights=highlights), "repair") == [text]
    assert details(replace(FORKED, highlights=highlights), "repair") == []


@pytest.mark.parametrize(
    ("is_judged", "executed"),
    [(True, "2 original requests executed and no duplicate"), (False, "2 requests executed")],
)
def test_only_a_judged_check_rules_out_duplicates_of_an_attacker(
    is_judged: bool, executed: str
) -> None:
    highlights = Highlights(attacks=(Attack("eve", 2, 1), Attack("mallory", 0, 5)))
    checks = (*PASSED, check("exactly-once", "safety", judged=is_judged))
    assert details(replace(QUIET, highlights=highlights, checks=checks), "attack") == [
        f"eve: {executed}, 1 refused",
        "mallory: 0 requests executed, 5 refused",
    ]

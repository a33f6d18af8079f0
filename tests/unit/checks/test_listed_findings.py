"""A summary lists the findings behind a check's first one, within a bound."""

import json
from collections.abc import Sequence

import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim.checks.base import Check, Text, Words
from chainsim.report.terminal.summary import print_summary
from chainsim.results.values.summary import RunSummary, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from consensus.declaring.lookup import known
from scenarios.loader import load_text
from tests.unit.checks.story import Story


class Failing(Check):
    name = "agreement"


def summary_with(messages: Sequence[Words]) -> RunSummary:
    check = Failing(Story().context())
    for height, message in enumerate(messages, 1):
        check.fail(height * 1_000_000, "v0", height, message)
    scenario = load_text('name = "idle"\nduration = "1s"\nvalidators = 4\n')
    return summarise(scenario, replace(build(scenario).run(), checks=(check.result(),)), 0)


def verbose(summary: RunSummary) -> str:
    console = Console(width=160)
    with console.capture() as capture:
        print_summary(console, summary)
    return capture.get()


@pytest.mark.slow
def test_the_second_finding_is_in_the_json_and_the_verbose_summary() -> None:
    summary = summary_with(["lost 1 coin", "lost [bold] 2 coins"])
    (check,) = json.loads(to_json(summary))["checks"]
    text = "at 2 s, node v0, height 2: lost [bold] 2 coins"
    assert check["findings"][1:] == [
        {"at_us": 2_000_000, "node": "v0", "height": 2, "category": "", "text": text, "stall": None}
    ]
    assert text in verbose(summary)
    assert "not listed" not in verbose(summary)


def test_repeated_findings_are_only_counted_so_that_a_distinct_one_is_still_listed() -> None:
    messages = [Text("{} lost {} coins", "ab"[n % 2], n) for n in range(120)]
    messages[70] = Text("{} minted a coin", "a")
    summary = summary_with(messages)
    (check,) = summary.checks
    assert [finding.height for finding in check.findings] == [1, 2, 71]
    assert check.findings_omitted == 117
    assert "117 not listed" in verbose(summary)


def test_at_most_ten_distinct_findings_are_listed() -> None:
    (check,) = summary_with([f"lost coin {letter}" for letter in "abcdefghijkl"]).checks
    assert (len(check.findings), check.findings_omitted) == (10, 2)


def test_a_protocols_terms_replace_words_of_templates_but_no_arguments() -> None:
    check = Failing(replace(Story().context(), protocol=known("raft")))
    check.fail(0, "v0", 1, Text("the primary {} left ", "primary") + Text("view {}", 2) + " {view}")
    (finding,) = check.findings
    assert finding.what == "the leader primary left term 2 {view}"


def test_the_shown_findings_do_not_depend_on_the_names_in_them() -> None:
    def shown(*names: str) -> list[int]:
        (check,) = summary_with([Text("{} lost a coin", name) for name in names]).checks
        return [finding.height for finding in check.findings]

    assert shown("v0", "v1", "v2", "v3") == shown("backup", "down", "links", "view") == [1, 2, 3]

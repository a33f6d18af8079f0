"""Scenarios without assets: plain nodes and requests, and outputs without finance."""

import io
import re
from pathlib import Path

import pytest
from rich.console import Console

from chainsim.explore.generate.declared import kinds_excluded_in
from chainsim.explore.generate.model import model_of
from chainsim.explore.shrink.budget import ShrinkBudget
from chainsim.explore.shrink.passes import PASSES, size_of
from chainsim.explore.shrink.shrinker import Shrinker
from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.strategies import drawn
from chainsim.report.terminal.summary import print_summary
from chainsim.results.values.summary import from_json
from chainsim.runs.build import build
from scenarios import loader
from scenarios.errors import ScenarioErrors
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.market.genesis import has_assets, make_genesis
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys

FINANCE = re.compile(
    r"money|securit|settlement|obligation|balance|holding|coupon|auction|dealer|islamabad|PKR", re.I
)
SMALL = """
name = "plain"
duration = "5s"
validators = 4
consensus = { signatures = "fast" }
workload = [{ kind = "requests", rate = "10/s", start = "100ms", stop = "500ms" }]
"""
FORK = """
expect = { liveness = "ignore", safety = "ignore" }
[[faults]]
kind = "byzantine"
node = "v0"
behaviour = "equivocate"
groups = [["v1", "v2"], ["v1", "v3"]]
[[faults]]
kind = "byzantine"
node = "v1"
behaviour = "accomplice"
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("seed=1", False),
        ("genesis.include=cash", True),
        ('genesis.parties=[{id="bank", role="dealer"}]', True),
        ('genesis.accounts=[{id="c1/cash", owner="c1"}]', True),
    ],
)
def test_scenario_has_assets_if_an_account_exists_or_can_be_opened(setting, expected) -> None:
    scenario = loader.load_text(SMALL, overrides=[setting])
    assert has_assets(scenario) == expected
    assert loader.load_text(loader.brief_toml(scenario)).genesis.include == scenario.genesis.include
    result = build(scenario).run()
    assert result.ok
    assert result.measures.transactions.by_code == {"OK": 4}
    assert any(check.kind == "money" for check in result.checks) == expected


# Old version: one case is the refusal of a NOOP under rules that lack it.
@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("genesis.rules_version=2", "needs genesis.rules_version = 3"),
        ("genesis.include=none", "no party can send requests"),
        ('workload[0].senders=["c9"]', 'unknown party "c9"'),
    ],
)
def test_requests_that_cannot_be_sent_are_refused(setting: str, message: str) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        loader.load_text(SMALL, overrides=[setting])


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "sizes"), [("pbft", {4, 5, 6, 7}), ("raft", {3, 4, 5, 6, 7})])
def test_generated_scenarios_have_numbered_nodes_and_no_assets(
    protocol: str, sizes: set[int]
) -> None:
    base = loader.load("explore-protocol", [f"consensus.protocol={protocol}", "name=renamed"])
    scenarios = [drawn(base, "swarm", model_of(base), seed) for seed in range(60)]
    assert {len(it.validators) for it in scenarios} == sizes
    for scenario in scenarios:
        ids = [node.id for node in scenario.validators]
        assert ids == [f"n{number + 1}" for number in range(len(ids))]
        assert not has_assets(scenario)
        assert not problems(scenario)
        assert not {fault.kind for fault in scenario.faults} & kinds_excluded_in(base).keys()
    assert any(
        name in ("c1", "c2") for it in scenarios for f in it.faults for name in f.selectors()
    )


def test_shrinking_shortens_the_requests_and_drops_the_settings_of_the_base() -> None:
    base = loader.load("explore-protocol")

    def has_two_late_requests(scenario: Scenario, _: object) -> bool:
        keys = Keys(scenario.seed, "fast")
        plan = submissions(scenario, make_genesis(scenario, keys), keys)
        return sum(it.at_us > 2_000_000 for it in plan) >= 2

    unread = Outcome(seed=0, digest="", found=())
    work = Shrinker(base, unread, has_two_late_requests, lambda _: unread, ShrinkBudget(), None)
    assert work.simplify(PASSES)
    text = loader.brief_toml(work.scenario)
    assert size_of(work.scenario) == 4 + 2
    assert re.findall(r"^\[+([\w.]+)", text, re.MULTILINE) == [
        "calendar",
        "consensus",
        "network",
        "network.latency",
        "genesis",
        "workload",
    ]
    assert not FINANCE.findall(text)
    assert loader.load_text(text).validators == base.validators


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    ["run plain.toml --verbose --junit out.xml", "explore plain.toml --seeds 1 --junit out.xml"],
)
def test_terminal_and_junit_do_not_mention_finance(command: str, chainsim) -> None:
    Path("plain.toml").write_text(SMALL)
    text = chainsim(*command.split()).stdout + Path("out.xml").read_text()
    assert "liveness" in text
    assert not FINANCE.findall(text)


@pytest.mark.slow
def test_short_summary_and_report_of_a_fork_do_not_mention_finance(chainsim) -> None:
    Path("plain.toml").write_text(SMALL + FORK)
    summary = from_json(chainsim("run", "plain.toml", "--json").stdout.encode())
    console = Console(record=True, file=io.StringIO())
    print_summary(console, summary, brief=True)
    assert not FINANCE.findall(console.export_text())
    chainsim("report", "@last", "-o", "out.html")
    shown = re.sub(r"(?s)<(script|style|pre).*?</\1>|<.*?>", "", Path("out.html").read_text())
    assert "honest nodes hold two different ledgers" in shown
    assert not FINANCE.findall(shown)

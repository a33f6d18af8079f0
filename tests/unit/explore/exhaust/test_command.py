"""Output, files and exit codes of ``chainsim exhaust``."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from chainsim.cli.group import cli
from chainsim.explore.mutants import MODULE, Planted, planted
from consensus.effects import Milestone
from consensus.events import Receive
from consensus.pbft.replica import Replica

EXAMPLE = Path(__file__).parents[4] / "docs" / "examples" / "equivocator.toml"


def exhaust(*arguments: object) -> Result:
    return CliRunner().invoke(cli, ["exhaust", *map(str, arguments)])


@pytest.mark.slow
def test_finished_search_prints_its_bound_and_reports_complete(tmp_path: Path) -> None:
    done = exhaust(EXAMPLE, "--out", tmp_path)
    assert done.exit_code == 0
    assert "Bound: n = 4, 1 request, view 0" in done.output
    assert "equivocating: r0" in done.output
    assert "Complete: no property is violated" in done.output
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
@pytest.mark.usefixtures("early_limits")
def test_search_stopped_by_the_memory_limit_reports_not_complete(tmp_path: Path) -> None:
    done = exhaust(EXAMPLE, "--plain", "--memory", "1MB", "--out", tmp_path)
    assert done.exit_code == 0
    assert "NOT complete (out of memory)" in done.output


@pytest.mark.slow
def test_violation_is_printed_and_saved_as_a_replayable_schedule(tmp_path: Path) -> None:
    with planted(Planted(MODULE, 2)):
        done = exhaust(EXAMPLE, "--out", tmp_path)
        assert done.exit_code == 3
        assert "VIOLATED: one-prepared-digest" in done.output
        assert "r1  <-  PRE-PREPARE of r0: 0, 1, A" in done.output
        (schedule,) = tmp_path.iterdir()
        again = exhaust(schedule)
        assert again.exit_code == 3
        assert "VIOLATED: one-prepared-digest" in again.output
        exhaust(EXAMPLE, "--out", tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == [
        "exhaust-equivocator.2.json",
        "exhaust-equivocator.json",
    ]
    fixed = exhaust(schedule)
    assert fixed.exit_code == 5
    assert "No property is violated any more" in fixed.output


@pytest.mark.slow
def test_json_output_reports_coverage_and_violations(tmp_path: Path) -> None:
    done = exhaust(EXAMPLE, "--json", "--out", tmp_path)
    found = json.loads(done.output)
    assert (found["complete"], found["violations"], found["exit_code"]) == (True, 0, 0)
    assert found["states"] == found["explored"] > 10
    with planted(Planted(MODULE, 2)):
        done = exhaust(EXAMPLE, "--json", "--out", tmp_path)
    found = json.loads(done.output)
    assert (found["violations"], found["exit_code"]) == (1, 3)
    assert found["violation"]["check"] == "one-prepared-digest"
    assert Path(found["schedule"]).exists()


@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (("--memory", "lots"), "--memory: expected a size"),
        (("--time", "soon"), "--time"),
        (("--set", "consensus.protocol=tests.unit.testing.none:x"), ""),
    ],
)
def test_invalid_exhaust_option_exits_2(
    arguments: tuple[str, ...], why: str, tmp_path: Path
) -> None:
    done = exhaust(EXAMPLE, *arguments, "--out", tmp_path)
    assert done.exit_code == 2
    assert why in done.output


def test_unsupported_fault_or_missing_schedule_exits_2(tmp_path: Path) -> None:
    done = exhaust("primary-crash", "--out", tmp_path)
    assert done.exit_code == 2
    assert "faults[0]: the search covers" in done.output
    assert exhaust(tmp_path / "gone.json").exit_code == 2


class HaltsAfterAnEarlyVote(Replica):
    """A single vote changes its state without an effect, which the reductions would discard."""

    has_vote = False

    def handle(self, event):
        kind = event.message.TYPE if isinstance(event, Receive) else ""
        if kind == "commit" and not self.log:
            self.has_vote = True
        if kind == "pre-prepare" and self.has_vote:
            return [Milestone("halted", 0, 0, b"", "a vote came first")]
        return super().handle(event)


@pytest.mark.slow
def test_reductions_do_not_hide_the_flaw_of_a_subclass(tmp_path: Path) -> None:
    protocol = f"consensus.protocol={__name__}:HaltsAfterAnEarlyVote"
    done = exhaust(EXAMPLE, "--set", protocol, "--out", tmp_path)
    assert done.exit_code == 3
    assert "a vote came first" in done.output
    assert "every single delivery" in done.output
    assert exhaust(*tmp_path.iterdir()).exit_code == 3

"""The option ``--chart`` of a single run, which draws its loads with stages over time."""

from pathlib import Path

from chainsim.cli.common import options, output
from chainsim.cli.study_run.report import require_report_extra
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import Refused
from chainsim.support.output_kinds import CHART
from scenarios.schema import Scenario
from scenarios.workload.steady import Steady


def check(target: Path, scenario: Scenario) -> None:
    """Raises ``Refused`` if the chart can't be drawn. Call it before the run, to lose no time."""
    if not any(isinstance(load, Steady) and load.stages for load in scenario.workload):
        raise Refused("--chart requires --stage, --vary, or a list such as --rate 200,1000")
    if target.suffix.lower() not in (".svg", ".png", ".pdf"):
        raise Refused(f"--chart {target}: expected a name that ends in .svg, .png or .pdf")
    require_report_extra("a chart", "Matplotlib")
    options.refuse_unwritable(target, CHART)


def draw(target: Path, summary: RunSummary) -> None:
    """Writes the chart, unless the run ended before any stage began. Raises ``Refused``."""
    from chainsim.report.exports import stage_chart

    if loads := [load for load in summary.load.steady if load.stages]:
        with output.drawing():
            stage_chart.draw(loads, target)
        output.note(f"{target}")

"""The tables of ``run --vary``, sweeps and timelines, from the docstrings of their code."""

from chainsim.api import variation_export, varying
from chainsim.cli.write_and_run import variation_table
from chainsim.explore.sweep import strategies
from chainsim.results.values.steady_load import Bottleneck
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.outages import ranges
from chainsim.users_protocols.timeline.steps import ALTERED, UNSENT
from chainsim.users_protocols.timeline.view import View
from scenarios.tables.metrics import METRICS
from tests.docs.fields import output_section
from tests.docs.listed_terms import constants, key_table, term_table


def vary_results() -> str:
    """The sections on the printed table, the JSON and the CSV of ``run --vary``."""
    columns = {*variation_table.BRIEF, *variation_table.COSTS} - METRICS.keys()
    tables = {
        "The printed table": term_table("column", variation_table.__doc__, columns),
        "Columns of the CSV": key_table("column", varying.cells),
        "Fields of a ranking": key_table("field", varying.rank_cells),
        "Fields of the JSON": key_table("field", variation_export.as_json),
        "Fields of a capacity search": key_table("field", variation_export._capacity),
    }
    text = "".join(f"\n### {heading}\n\n{table}" for heading, table in tables.items())
    return text + output_section("### runs", RunRow) + output_section("### bottleneck", Bottleneck)


def fault_ranges() -> str:
    return term_table("range", ranges.__doc__, (ranges.EVERY + kind for kind in ranges.TARGETS))


def sweep_strategies() -> str:
    return term_table("strategy", constants(strategies)["STRATEGIES"], strategies.OFFERED)


def timeline_marks() -> str:
    return term_table("mark", View.__doc__, (f"({UNSENT})", f"({ALTERED})"))


GENERATED = {
    "vary-results": vary_results,
    "fault-ranges": fault_ranges,
    "strategies": sweep_strategies,
    "timeline-marks": timeline_marks,
}

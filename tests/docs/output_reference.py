"""The fields of the commands' JSON outputs, for docs/fields/results.md."""

from chainsim.explore.sweep import call_report, worst
from chainsim.explore.sweep.effect import Effect
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.report import SweepReport
from chainsim.processes.deployed.intents import Result
from chainsim.results.figures.downtime import yearly
from chainsim.results.figures.validators.coalitions import Threshold
from chainsim.studies.planning.cost_figures import Costs
from chainsim.studies.stress.findings import values as stress_values
from tests.docs.fields import output_section

SEATS = {
    "goals": Threshold,
    "downtime": yearly.Downtime,
    "downtime.no_quorum": yearly.NoQuorum,
    "downtime.no_quorum.contributors": yearly.Contributor,
    "downtime.failovers": yearly.Failover,
    "downtime.entry_nodes": yearly.EntryDowntime,
}
"""The structs in ``chainsim seats --json``, by their path in a validator set."""


SWEEP = {
    "A sweep": SweepReport,
    "groups": Group,
    "reach": Reach,
    "worst": worst.Worst,
    "worst.attacks": worst.WorstAttack,
    "worst.baseline and worst.attacks.effect": Effect,
    "call_search": call_report.CallSearchReport,
    "call_search.finds": call_report.CallFind,
    "call_search.methods": call_report.MethodSummary,
    "call_search.gain": call_report.StrangerGain,
}
STRESS = {
    "findings": stress_values.Findings,
    "findings.scope": stress_values.Scope,
    "findings.sections": stress_values.Section,
}


def sections(structs: dict[str, type]) -> str:
    """A section for each struct, under its path in the output."""
    return "".join(output_section(f"### {path}", cls) for path, cls in structs.items())


def costs() -> str:
    return output_section("## The JSON of costs", Costs)


def submit() -> str:
    return output_section("## The JSON of submit", Result)

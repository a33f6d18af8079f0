"""The fields of the commands' JSON outputs, for docs/fields/results.md."""

from __future__ import annotations

from chainsim.processes.deployed.intents import Result
from chainsim.results.figures.downtime import yearly
from chainsim.results.figures.validators.coalitions import Threshold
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


def seats() -> str:
    return "".join(output_section(f"### {path}", cls) for path, cls in SEATS.items())


def submit() -> str:
    return output_section("## The JSON of submit", Result)

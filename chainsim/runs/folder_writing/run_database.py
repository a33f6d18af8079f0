"""Writes a run's blocks and result tables to the SQLite file ``chain.sqlite``.

The file goes into the run's folder. A replay writes one too, to compare it with the original.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

import msgspec

from chainsim._version import __version__
from chainsim.chain.origin import build_origin
from chainsim.chain.writer import write_chain, write_empty_chain, write_table
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.stored_tables import (
    credit_rows,
    liquidity_rows,
    obligation_rows,
    request_rows,
    service_rows,
    settlement_rows,
)
from chainsim.support.text.moments import clock_of
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.validator import Validator
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.syntax.party_names import obscured_names


def write_database(
    path: Path, scenario: Scenario, simulation: Simulation | None, result: RunResult
) -> None:
    """Writes a finished run's database. ``simulation`` is None if the run exercised only the
    consensus protocol, without a ledger; the database then has no blocks."""
    meta = {
        "scenario": scenario.name,
        "seed": str(scenario.seed),
        "digest": result.digest,
        "version": __version__,
    }
    if simulation is None:
        write_empty_chain(path, meta)
        return
    simulation.measurement.checkpoints.add_final_votes(simulation.context.node_of)
    _write_blocks(path, simulation, result.chain, meta)
    _write_derived_tables(path, scenario, result)


def write_database_so_far(path: Path, simulation: Simulation) -> None:
    """Writes the blocks and requests that a run has so far, without changing the run."""
    measurement = simulation.measurement
    _write_blocks(path, simulation, measurement.forks.tree.chain, {})
    tables = measurement.tables(simulation.world.now_us)
    write_table(path, "requests", request_rows(tables, clock_of(simulation.scenario).stamp))


def _write_blocks(
    path: Path, simulation: Simulation, chain: Sequence[Block], meta: Mapping[str, str]
) -> None:
    origin = build_origin(
        simulation.genesis,
        simulation.scenario.consensus.protocol,
        simulation.context.protocol,
        simulation.keys.scheme,
        is_seeded=simulation.FOLLOWS_PLAN,  # keys derive from the seed, except in a deployment
    )
    checkpoints = simulation.measurement.checkpoints
    blocks = ((block, checkpoints.of(block)) for block in chain)
    ledger = partial(_final_ledger, simulation, chain)
    write_chain(path, origin, blocks, simulation.context.opening, meta, ledger)


def _final_ledger(simulation: Simulation, chain: Sequence[Block]) -> Ledger | None:
    """An honest validator's ledger at the last block. None if no such validator is up, or if the
    validators are real processes."""
    root = chain[-1].header.state_root
    for node in map(simulation.context.node_of, sorted(simulation.context.honest)):
        if isinstance(node, Validator) and node.ledger.state_root == root:
            return node.ledger
    return None


def _write_derived_tables(path: Path, scenario: Scenario, result: RunResult) -> None:
    tables = result.measures.tables
    stamp = (result.calendar or result.clock).stamp
    owed = obligation_rows(tables.obligations, scenario.calendar.day, stamp)
    write_table(path, "obligations", owed)
    write_table(path, "requests", request_rows(tables, stamp))
    write_table(path, "service", service_rows(tables.service.measured, stamp))
    write_table(path, "settlements", settlement_rows(tables.settlements, stamp))
    write_table(path, "liquidity", liquidity_rows(tables.settlements, result.clock))
    if tables.settlements.credit:
        write_table(path, "credit", credit_rows(tables.settlements))
    if names := obscured_names(merged_genesis(scenario).parties):
        write_table(path, "party_names", names.items())
    if result.log_delays is not None:
        write_table(path, "log", map(msgspec.structs.astuple, result.log_lines))

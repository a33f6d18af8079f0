"""Keeps only what is needed of a *baseline*, a scenario's run without faults, to compare it with
the run that has them."""

from typing import NamedTuple

from msgspec.structs import replace

from chainsim.results.comparison.outcomes import Outcomes
from chainsim.results.figures.run_result import RunResult
from chainsim.results.tables.run_tables import Tables
from scenarios.market.genesis import has_assets


class Reference(NamedTuple):
    """A baseline without its chain, nodes and checks, so that another process can receive it."""

    digest: str
    tables: Tables
    outcomes: Outcomes


def baseline_reference(baseline: RunResult) -> Reference:
    """Reduce the result of a run without faults to its ``Reference``."""
    tables = replace(baseline.measures.tables, checks=(), nodes={})
    # Reading a chain takes time, and only a comparison of money needs it.
    has_money = baseline.scenario is None or has_assets(baseline.scenario)
    outcomes = Outcomes(tables.requests, baseline.chain if has_money else ())
    return Reference(baseline.digest, tables, outcomes)

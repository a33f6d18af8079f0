"""Stores the runs of all kinds of generated scenarios, and verifies their chains."""

import tempfile
import warnings
from functools import partial
from pathlib import Path

from chainsim.api.chains import verify_folder
from chainsim.api.loading import load, load_recorded
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.runs.replay import replay
from scenarios.schema import Scenario
from tests.properties.attacks import attack_market
from tests.properties.forks import fork_market
from tests.properties.sites import site_market


def _swept(name: str, protocol: str, seed: int) -> Scenario:
    base = load(name, [f"consensus.protocol={protocol}"])
    return STRATEGIES["random"].draw(base, model_of(base), seed)


GENERATORS = (
    site_market,
    attack_market,
    fork_market,
    partial(_swept, "explore-money", "pbft"),
    *(partial(_swept, "explore-base", protocol) for protocol in ("pbft", "qbft", "raft")),
)
REPLAYED_EVERY = 4
"""A replay doubles the cost of a seed, so only some get one."""


def false_alarm(seed: int) -> str:
    """The complaint of ``verify`` or ``replay --verify`` about an untouched run, if any."""
    with tempfile.TemporaryDirectory() as runs, warnings.catch_warnings():
        warnings.simplefilter("ignore")
        scenario = load(GENERATORS[seed % len(GENERATORS)](seed))
        summary = run_recorded(scenario, Path(runs), "off")
        folder = Path(summary.run_dir)
        result = verify_folder(folder)
        if not result.complete or bool(result.fork) != bool(summary.fork):
            return f"seed {seed}: {result}"
        if seed % REPLAYED_EVERY:
            return ""
        replayed = replay(load_recorded(folder), folder, compares_results=True)
        return "" if replayed.equal else f"seed {seed}: {replayed}"

"""Writes the file of ``Cluster.save``, without replacing what the user wrote or edited."""

from contextlib import suppress
from pathlib import Path

from chainsim.api.loading import Source, scenario_files
from chainsim.support.output_kinds import SAVED, sealed, write_output
from scenarios.errors import ScenarioErrors
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario


def save_scenario(scenario: Scenario, target: Path, source: Source | None) -> None:
    """Write the scenario of a cluster that was made from ``source``. Raises ``Refused``."""
    inputs: list[Path] = []
    if source is not None:
        with suppress(ScenarioErrors):  # The test may have deleted the file since.
            inputs = scenario_files(source)
    write_output(target, SAVED, sealed(resolved_toml(scenario), SAVED), inputs)

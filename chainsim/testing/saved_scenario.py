"""Writes the file of ``Cluster.save``, without replacing a scenario that the user wrote."""

from contextlib import suppress
from pathlib import Path
from typing import Final

from chainsim.api.loading import Source, scenario_files
from chainsim.support.output_kinds import OutputKind, write_output
from scenarios.errors import ScenarioErrors
from scenarios.loader import resolved_toml
from scenarios.loading.stage1_read.saved_by import states_defaults, summary_of_run
from scenarios.schema import Scenario


def _is_saved(path: Path) -> bool:
    """Whether a file has a scenario with all its defaults, and is not part of a recorded run."""
    return states_defaults(path.read_text("utf-8", "replace")) and not summary_of_run(path)


_SAVED: Final = OutputKind("saved scenario", _is_saved)


def save_scenario(scenario: Scenario, target: Path, source: Source | None) -> None:
    """Write the scenario of a cluster that was made from ``source``. Raises ``Refused``."""
    inputs: list[Path] = []
    if source is not None:
        with suppress(ScenarioErrors):  # The test may have deleted the file since.
            inputs = scenario_files(source)
    write_output(target, _SAVED, resolved_toml(scenario), inputs)

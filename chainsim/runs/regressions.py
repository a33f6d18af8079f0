"""Saves failing scenarios in ``regressions/``, where the test suite runs them.

Each file keeps the expectations that failed, so its test fails for as long as the bug exists.
"""

from hashlib import sha256
from pathlib import Path
from typing import Final

from chainsim._version import __version__
from chainsim.support.output_files import write_file
from chainsim.users_protocols.external import hash_seed
from scenarios.loader import brief_toml
from scenarios.schema import Scenario

FOLDER: Final = Path("regressions")
"""The regression folder, relative to the root of a checkout."""


def keep(scenario: Scenario, check: str, origin: str, folder: Path = FOLDER) -> Path:
    """Saves a scenario that violates the check named ``check``, and returns the file's path. The
    file's name includes a hash of the content, so the same scenario is stored only once.

    ``origin`` describes how it was found. Raises ``OSError``.
    """
    text = brief_toml(scenario)
    digest = sha256(text.encode()).hexdigest()[:8]
    path = folder / f"{scenario.name}-{check.replace(':', '.')}-{digest}.toml"
    folder.mkdir(parents=True, exist_ok=True)
    header = hash_seed.header(scenario.consensus.protocol)
    header += f"# Violated {check}, version {__version__}.\n# {' '.join(origin.split())}\n\n"
    write_file(path, header + text)
    return path

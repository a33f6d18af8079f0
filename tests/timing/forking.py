"""A pytest plugin: ``--forking only`` and ``--forking none`` divide the test files between them.

A fork takes longer the more memory its process has, and collecting the whole suite triples the
memory of a worker. CI therefore gives the files that fork most often a session of their own. So it
does with those that often sweep a user's protocol, since each chunk scans the heap for its code.
"""

from pathlib import Path

import pytest

FORKING = (
    "tests/simulation/faults/test_both_sites.py",
    "tests/simulation/whole_runs/test_child_processes.py",
    "tests/simulation/studies/test_fast_screening.py",
    "tests/simulation/figures/test_outlasting_timeouts.py",
    "tests/simulation/whole_runs/test_paired_run.py",
    "tests/simulation/studies/test_screened_orders.py",
    "tests/simulation/studies/test_screening.py",
    "tests/simulation/studies/test_shared_run.py",
    "tests/stored/test_stored_stress_tests.py",
    "tests/unit/cli/test_drawn_designs.py",
    "tests/unit/cli/test_foreign_code.py",
    "tests/unit/cli/test_full_queue.py",
    "tests/unit/cli/test_stress_",
    "tests/unit/explore/test_node_lines.py",
    "tests/unit/studies/designs/",
    "tests/unit/studies/stress/",
)
"""The beginnings of the paths of these files."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--forking",
        choices=("only", "none"),
        help="collect only the files that fork most often, or none of them",
    )


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    wanted = config.getoption("--forking")
    if wanted is None or collection_path.is_dir():
        return None
    forks = collection_path.relative_to(config.rootpath).as_posix().startswith(FORKING)
    return None if forks == (wanted == "only") else True

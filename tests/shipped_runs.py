"""A pytest plugin: all tests of a session, in all its workers, share a shipped scenario's run."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace

from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary, from_json
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.simulation.patching import code_is_unpatched
from scenarios.loader import load

ShippedRun = Callable[[str], RunSummary]


@pytest.fixture(scope="session")
def shipped_run(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> ShippedRun:
    """``shipped_run(name)`` is the summary of a run with fast signatures and without a trace.

    Copy its ``run_dir`` before writing there, and don't call it while code is patched.
    """
    import fcntl  # Windows lacks it, but loads this plugin too

    session_folder = tmp_path_factory.getbasetemp()
    if hasattr(request.config, "workerinput"):  # each worker has a subfolder
        session_folder = session_folder.parent

    def summary_of(name: str) -> RunSummary:
        assert code_is_unpatched(), "other tests would get the run of a mutant"
        runs = session_folder / "shipped" / name
        runs.mkdir(parents=True, exist_ok=True)
        summaries = f"*/{run_folder.SUMMARY}"
        with (runs / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # waits while another worker makes this run
            if not any(runs.glob(summaries)):
                run_recorded(load(name, ["consensus.signatures=fast"]), runs, "off")
        (file,) = runs.glob(summaries)
        return replace(from_json(file.read_bytes()), run_dir=str(file.parent))

    return summary_of

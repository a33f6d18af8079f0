"""Makes sure that a cluster worker runs the same code as this process: chainsim and protocols.

``chainsim explore`` can run its seeds on a dask cluster, where other code would give other results.
So both sides compare *fingerprints*, which are hashes of the source files. They do so when a worker
joins (``admitted``), and again before each task (``call_verified``).
"""

import traceback
from collections.abc import Callable, Mapping
from concurrent.futures import BrokenExecutor
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple

from chainsim.explore.sweep.cluster_process import call_in_new_process, call_in_process_for
from chainsim.support.exit_codes import Interrupted
from chainsim.support.stopping import Abandoned, cancel_when
from chainsim.users_protocols.external.protocol_code import UNKNOWN, Fingerprint, fingerprint_of
from consensus.errors import ConfigurationError
from consensus.support.decimals import standard_context

PACKAGES: Final = ("chainsim", "consensus", "nodes", "scenarios")
SUFFIXES: Final = (".py", ".csv", ".toml", ".json")
"""The kinds of file that can affect a run. A checkout has others that a wheel lacks."""
_ROOT: Final = Path(__file__).resolve().parents[3]


class Code(NamedTuple):
    """The code that a sweep needs on each worker."""

    chainsim: str
    """The result of ``fingerprint``."""
    protocols: tuple[str, ...]
    """The names of the user's protocols, behaviours and checks."""
    modules: Fingerprint
    """The fingerprint of each module that the user's code consists of."""


@cache
def fingerprint(root: Path = _ROOT) -> str:
    """SHA-256 of chainsim's source and data files, to check that workers compute the same runs."""
    digest = sha256()
    for package in PACKAGES:
        for path in sorted((root / package).rglob("*")):
            if path.suffix in SUFFIXES and not path.name.startswith(".") and path.is_file():
                digest.update(path.relative_to(root).as_posix().encode())
                digest.update(sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def joint_fingerprint(protocols: tuple[str, ...]) -> Fingerprint:
    """The fingerprint of all protocols of a sweep. Raises ``ConfigurationError``."""
    joint: Fingerprint = {}
    for protocol in protocols:
        joint |= fingerprint_of(protocol)
    return joint


def admitted(
    client: Any, threads: Mapping[str, int], code: Code
) -> tuple[frozenset[str], dict[str, str]]:
    """Return the accepted dask workers, and a reason for each refused one.

    ``threads`` gives each worker's number of threads. A worker needs the same code and one thread.
    """
    # Some runs plant a deliberate bug by patching modules, which would affect all other threads.
    refused = {worker: "has more than one thread" for worker, n in threads.items() if n > 1}
    asked = [worker for worker in threads if worker not in refused]
    answers = client.run(_why_cannot_run, code, workers=asked, on_error="return") if asked else {}
    accepted = []
    for worker, answer in answers.items():
        if isinstance(answer, OSError):
            continue  # the worker has left the cluster meanwhile
        if isinstance(answer, Exception):
            error = f"{type(answer).__name__}: {answer}"
            refused[worker] = f"can't import this version of chainsim ({error})"
        elif answer:
            refused[worker] = answer
        else:
            accepted.append(worker)
    return frozenset(accepted), refused


def _why_cannot_run(code: Code) -> str:
    """On a worker, say why it can't run ``code``; empty if it can."""
    if code.protocols and fingerprint() == code.chainsim:
        # The worker itself must not import the user's code, or it would keep that version for good.
        objection: str = call_in_new_process(_describe_difference, code)
        return objection
    return _describe_difference(code)


def _describe_difference(code: Code) -> str:
    """Say how the code that this process runs differs from ``code``; empty if it doesn't."""
    if fingerprint() != code.chainsim:
        return "has another version of chainsim: its runs would differ"
    try:
        local = _fingerprint_at_import(code.protocols)
    except ConfigurationError as error:
        return f"{error} (put the module on the worker's PYTHONPATH)"
    for name in sorted(local | code.modules):
        if local.get(name) == UNKNOWN:
            return f"can't compare the module {name}, which has no readable file"
        if local.get(name) != code.modules.get(name):
            return f"has another version of the module {name}: its runs would differ"
    return ""


@cache
def _fingerprint_at_import(protocols: tuple[str, ...]) -> Fingerprint:
    """Fingerprint the protocols only once: later edits of the files don't change imported code."""
    return joint_fingerprint(protocols)


def call_verified(code: Code, fn: Callable[..., Any], *args: Any) -> tuple[Any, Exception | None]:
    """On a worker, verify its code, call ``fn`` and return (result, exception)."""
    from distributed import get_worker

    # Dask doesn't stop a cancelled task, but only marks it. So the run has to poll that mark.
    worker = get_worker()
    task = worker.state.tasks[worker.get_current_task()]
    try:
        with cancel_when(lambda: task.state == "cancelled"):
            if code.protocols:
                # The user's code runs in a child process, for the reason given in
                # ``_why_cannot_run``.
                return call_in_process_for(code, worker.executors, _call, code, fn, *args), None
            return _call(code, fn, *args), None
    except Abandoned:
        return None, Interrupted()
    except Exception as error:
        error.add_note(traceback.format_exc())  # tracebacks are not pickled
        return None, error


def _call(code: Code, fn: Callable[..., Any], *args: Any) -> Any:
    if difference := _describe_difference(code):
        raise BrokenExecutor(f"a worker has changed during the sweep, and now {difference}")
    with standard_context():
        return fn(*args)

"""Starts, keeps and ends the processes that execute a chain again.

Starting Python takes much longer than executing a short chain. So a process starts while the first
run is still simulated, and then serves all later runs too. It ends when its parent does.
"""

import atexit
import os
import pickle
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from subprocess import DEVNULL, PIPE, Popen
from types import ModuleType
from typing import Final

from chainsim.runs.repeated_calls import executor
from chainsim.runs.repeated_calls.executor import Request, Results
from chainsim.support import repetition
from chainsim.support.repetition import NotRepeated
from chainsim.support.system import own_python

_PROGRAM: Final = f"from {executor.__name__} import serve; serve()"
"""The code of a process. Under ``-m``, its results would be pickled as classes of ``__main__``."""


class Processes:
    """A process for each hash seed that was asked for."""

    def __init__(self) -> None:
        self._by_seed: Final[dict[int, Popen[bytes]]] = {}
        self._imports: Final[dict[str, object]] = {}
        """The modules that the processes may have imported, each with its ``__spec__`` here."""
        self.has_served = False
        """Whether one of them has executed a chain, and so may remember something of that run."""

    def start(self, seed: int) -> Popen[bytes]:
        """The process with this hash seed; it may still be starting. Raises ``NotRepeated``."""
        if seed not in self._by_seed:
            try:
                self._by_seed[seed] = Popen(
                    [*own_python.PYTHON, "-c", _PROGRAM],
                    stdin=PIPE,
                    stdout=PIPE,
                    stderr=DEVNULL,
                    env=repetition.environment(seed),
                )
            except OSError as error:
                raise NotRepeated(f"Python did not start: {error}") from None
        return self._by_seed[seed]

    def execute(self, seed: int, request: Request) -> Results:
        """Executes a chain under the hash seed ``seed``. Raises ``NotRepeated``."""
        process = self.start(seed)
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            pickle.dump(request, process.stdin)
            process.stdin.flush()
            reply: Results | str = pickle.load(process.stdout)
        except OSError, EOFError, pickle.UnpicklingError:
            self.close()
            raise NotRepeated("that process ended early, or was stuck") from None
        except BaseException:  # After Ctrl-C, say, the reply must not pass for the next request's.
            self.close()
            raise
        if isinstance(reply, str):
            raise NotRepeated(f"it can't be loaded there: {reply}")
        self.has_served = True
        return reply

    def expect_modules(self, modules: Sequence[ModuleType]) -> None:
        """Ends the processes if they have an older version of one of these modules. A module that
        was imported again, or reloaded, has a new ``__spec__``."""
        specs = {module.__name__: module.__spec__ for module in modules}
        if any(self._imports.get(name, spec) is not spec for name, spec in specs.items()):
            self.close()
        self._imports.update(specs)

    def close(self) -> None:
        """Ends the processes. Later requests start new ones."""
        self.has_served = False
        while self._by_seed:
            _, process = self._by_seed.popitem()
            # Leaving the block closes the pipes, which fails if a request is only half written.
            with suppress(OSError), process:
                process.kill()


_idle: Final[dict[int, Processes]] = {}
"""The kept processes, by the id of their parent. A fork must not use the pipes that it inherits."""


@contextmanager
def borrow_processes(modules: Sequence[ModuleType]) -> Iterator[Processes]:
    """Lends the kept processes to one thread, for contracts from these modules."""
    processes = _idle.pop(os.getpid(), None) or Processes()
    try:
        processes.expect_modules(modules)
        yield processes
    finally:
        if _idle.setdefault(os.getpid(), processes) is not processes:  # Another thread was faster.
            processes.close()


@atexit.register
def end_processes() -> None:
    """Ends the kept processes."""
    if processes := _idle.pop(os.getpid(), None):
        processes.close()

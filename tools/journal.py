"""The resumable runner of all tools: named steps, whose results go to a JSON Lines journal."""

import json
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple

from chainsim._packages import PACKAGES

Result = dict[str, Any]


class Step(NamedTuple):
    """One measurement: its name in the journal, and the function that performs it."""

    name: str
    run: Callable[[], Result]


class Journal:
    """Results by name. With a path, each is on disk before the next step begins."""

    def __init__(self, path: Path | None = None, *, fresh: bool = False) -> None:
        self.path: Final = path
        self._results: dict[str, Result] = {}
        if path is None:
            return
        path.parent.mkdir(parents=True, exist_ok=True)
        if fresh:
            path.unlink(missing_ok=True)
        elif path.exists():
            self._results = read(path)
            if not path.read_bytes().endswith(b"\n"):
                self._append("")  # keeps the next entry apart from a truncated one

    def __contains__(self, name: str) -> bool:
        return name in self._results

    def __getitem__(self, name: str) -> Result:
        return self._results[name]

    def __len__(self) -> int:
        return len(self._results)

    def add(self, name: str, result: Result) -> None:
        """Store a result and append it to the file."""
        self._results[name] = result
        self._append(json.dumps([name, result]))

    def resume(self, steps: Iterable[Step]) -> Iterator[Step]:
        """Run the steps that have no result yet, and yield each once its result is stored.

        A step that raises, as on an interrupt, stores nothing and runs again next time.
        """
        for step in steps:
            if step.name not in self:
                self.add(step.name, step.run())
                yield step

    def matching(self, prefix: str) -> dict[str, Result]:
        """Results whose name begins with ``prefix``."""
        return {n: r for n, r in self._results.items() if n.startswith(prefix)}

    def _append(self, line: str) -> None:
        if self.path is not None:
            with self.path.open("a", encoding="utf-8") as file:
                file.write(line + "\n")


def read(path: Path) -> dict[str, Result]:
    """The results in a journal's file, without truncated or foreign lines."""
    results = {}
    for line in path.read_bytes().splitlines():
        with suppress(ValueError):
            match json.loads(line):
                case [str(name), dict(result)]:
                    results[name] = result
    return results


def source_digest(root: Path, *more: str, suffixes: tuple[str, ...] = (".py", ".csv")) -> str:
    """A hash of the code and data in the four packages and the folders ``more``. As part of the
    name of a journal or step, it keeps the results of other code from being resumed."""
    digest = sha256()
    for folder in (*PACKAGES, *more):
        for path in sorted((root / folder).rglob("*")):
            if path.is_file() and (path.suffix in suffixes or path.parent.name == "data"):
                digest.update(path.relative_to(root).as_posix().encode() + b"\0")
                digest.update(path.read_bytes())
    return digest.hexdigest()[:12]

"""Measures line coverage of a user's protocol, so that ``chainsim explore`` can list untested code.

The protocol is a subclass of ``Node`` or a replica class. ``probes.py`` instruments its functions
with *probes*, which set a flag for each executed line in the module's list ``FLAGS``. The watched
files are those of the protocol's class, of the user's base classes, and of the helper modules that
they use. The list can miss unexecuted code:

- A line such as ``if late: return`` counts as executed once its test has run.
- Overridden and special functions, such as ``__repr__``, are left out. So are those of another
  protocol, and those that run when the module is imported.
- A function is reported as *not watched* if a handler first imports its module, or if its code
  differs from its file, as when pytest rewrites an ``assert``.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from inspect import getattr_static, getmodule
from typing import Any, Final

from chainsim.explore.sweep.probes import FLAGS, ProbedFile, install_probes
from chainsim.users_protocols.external.imports import EXAMPLES
from chainsim.users_protocols.external.protocol_code import files_of_class
from consensus.declaring.external import command_of
from consensus.declaring.lookup import PROTOCOLS, find_protocol

Classes = tuple[type, ...]
"""A protocol's class and its bases, in the order in which Python looks for a method."""

_probed_file: Final = lru_cache(maxsize=64)(ProbedFile)
"""Compiles each version of a file once, since the variants of a protocol share most files."""


class NodeLines:
    """Collects the lines that don't run during ``with watch(...)``, keyed by ``FILE:FUNCTION``."""

    def __init__(self) -> None:
        self.unexecuted: dict[str, tuple[int, ...]] = {}
        self.unwatched: set[str] = set()
        """The functions that may have run without probes."""

    @contextmanager
    def watch(self, protocol: str) -> Iterator[None]:
        """Record the lines that the block executes, if the protocol is a user's Python code.

        Must be used inside ``gc_disabled``.
        """
        if protocol in PROTOCOLS or command_of(protocol) is not None:
            yield
            return
        # The protocol may be given as a factory function, which has no base classes.
        classes: Classes = getattr(find_protocol(protocol), "__mro__", ())
        files = _cached_files(protocol, classes) if classes else _authors_files(protocol)
        with install_probes(files):
            yield
        at_import = _called_at_import(files)
        own_modules = _own_modules(protocol, classes, files)
        for file in files:
            if FLAGS in file.namespace:
                # A package may import modules that have nothing to do with the protocol.
                if file.module in own_modules or any(file.namespace[FLAGS]):
                    self._add(file, classes, at_import)
            elif file.namespace:  # a run imported the module only after the probes were set
                self.unwatched.update(f"{file.name}:{name}" for name in file.statements)

    def _add(self, file: ProbedFile, classes: Classes, at_import: set[str]) -> None:
        """Record the unexecuted lines of each function of a file that had probes."""
        for name, lines in file.statements.items():
            outermost = name.partition(".<locals>")[0]
            unexecuted_lines = sorted(line for line in lines if not file.namespace[FLAGS][line])
            is_entered = len(unexecuted_lines) < len(lines)
            if is_entered or _should_have_run(outermost, file.namespace, classes, at_import):
                if outermost in file.missed:  # it could not be instrumented
                    self.unwatched.add(f"{file.name}:{name}")
                else:
                    self.unexecuted[f"{file.name}:{name}"] = tuple(unexecuted_lines)


@lru_cache(maxsize=1)
def _cached_files(protocol: str, _classes: Classes) -> list[ProbedFile]:
    """The files to watch. The classes are part of the cache's key, since a reload replaces them."""
    return _authors_files(protocol)


def _authors_files(protocol: str) -> list[ProbedFile]:
    """The files of the user's protocol. Chainsim's own examples are left out, unless the protocol
    itself is one of them."""
    files: list[ProbedFile] = []
    for module, path in files_of_class(protocol).items():
        if path is None or (module.startswith(EXAMPLES) and not protocol.startswith(EXAMPLES)):
            continue
        name = path.name
        if name == "__init__.py" or any(file.name == name for file in files):
            name = module
        with suppress(OSError, SyntaxError, ValueError, RecursionError):  # no usable source
            files.append(_probed_file(name, module, path, path.read_bytes()))
    return files


def _own_modules(protocol: str, classes: Classes, files: list[ProbedFile]) -> set[str]:
    """The modules that define the class and its bases, and those from which they import."""
    defining = {base.__module__ for base in classes} or {protocol.partition(":")[0]}
    modules = set(defining)
    for file in files:
        if file.module in defining:
            imported = map(getmodule, list(file.namespace.values()))
            modules.update(module.__name__ for module in imported if module is not None)
    return modules


def _called_at_import(files: list[ProbedFile]) -> set[str]:
    """The bare names of the functions that an import may have called, directly or not."""
    # "" stands for a module's top level. The list grows while the loop reads it.
    called = [""]
    for caller in called:
        for file in files:
            called.extend(file.calls.get(caller, set()).difference(called))
    return set(called)


def _should_have_run(
    function: str, namespace: dict[str, Any], classes: Classes, at_import: set[str]
) -> bool:
    """Whether a function that never ran should be reported, because runs ought to call it."""
    class_name, _, name = function.rpartition(".")
    if name.endswith("__"):  # Python may have called it during the import
        return False
    owner = namespace.get(class_name)
    # A method of the protocol's classes should run unless a subclass overrides it.
    if owner in classes:
        subclasses = classes[: classes.index(owner)]
        return not any(name in vars(subclass) for subclass in subclasses)
    # Skip other protocols in the same files. A plain ``getattr`` would compute DECLARATION, and may
    # fail.
    is_protocol = getattr_static(owner, "DECLARATION", None) is not None
    is_other_protocol = is_protocol and bool(classes)
    return not (is_other_protocol or name in at_import or name.startswith("test_"))

"""Hashes the source files of a user's consensus protocol, so that a change to them is noticed.

A long search may be resumed later, or spread over several machines. Its results can be combined
only if they all come from the same code.

For a Python class, the *fingerprint* covers its module, the modules of its base classes, and the
user's modules that these import. A user's attack or check is treated likewise. For a protocol that
is an external command, it covers the files that the command names, and the imports of a Python
program among them.
"""

import shutil
import sys
import warnings
from collections.abc import Iterable, Mapping
from contextlib import suppress
from hashlib import sha256
from importlib import invalidate_caches
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from chainsim.users_protocols.external import ChildFailure, commands
from chainsim.users_protocols.external.imported_files import is_edited
from chainsim.users_protocols.external.imports import Module, is_user_module, locate, users_files
from consensus.declaring.external import command_of
from consensus.declaring.lookup import PROTOCOLS, import_named
from scenarios.support import shell

UNKNOWN: Final = "unknown"
"""The digest of code that has no file, or whose file has changed since it was imported. Results
with this digest are never taken to come from the same code."""

Fingerprint = dict[str, str]
"""The SHA-256 of each file, by its module's name, or by its position in a command ("file 0")."""


def fingerprint_of(protocol: str) -> Fingerprint:
    """Return the fingerprint of a protocol's files as they are now; empty for a built-in protocol.

    Raises ``ConfigurationError`` if the protocol can't be imported.
    """
    if protocol in PROTOCOLS:
        return {}
    invalidate_caches()  # Python's import system may not have noticed a new file
    command = command_of(protocol)
    files = files_of_class(protocol) if command is None else _files_of_command(command)
    return {name: _file_digest(files[name]) for name in sorted(files)}


def _file_digest(file: Path | None) -> str:
    try:
        return UNKNOWN if file is None else sha256(file.read_bytes()).hexdigest()
    except OSError:
        return UNKNOWN


def files_of_class(protocol: str) -> Mapping[str, Path | None]:
    """Return module name -> file for the code of the class "module:Name", its own module first."""
    factory = import_named(protocol, "class")
    roots = [_loaded_module(protocol.partition(":")[0])]
    for base in getattr(factory, "__mro__", ()):
        module = _loaded_module(base.__module__)
        if is_user_module(module, [module.name.partition(".")[0]]):
            roots.append(module)
    # A notebook has no file. It is listed with None, so that its digest becomes ``UNKNOWN``.
    return {root.name: root.file for root in roots} | users_files(roots)


def _loaded_module(name: str) -> Module:
    module = sys.modules.get(name)
    file = getattr(module, "__file__", None)
    return Module(name, Path(file) if file else None, tuple(getattr(module, "__path__", ())))


def _files_of_command(command: str) -> Mapping[str, Path | None]:
    files = {}
    for place, file in enumerate(_named_files(command)):
        files[f"file {place}"] = file
        if _is_python(file):
            files |= users_files([Module(f"file {place}", file)], file.resolve().parent)
    words = shell.split(command)
    if "-m" in words[:-1]:  # python -m NAME runs a module, or the __main__ of a package
        name = words[words.index("-m") + 1]
        modules = (locate(module, Path.cwd()) for module in (name, f"{name}.__main__"))
        files |= users_files(filter(None, modules), Path.cwd())
    return files


def _named_files(command: str) -> list[Path]:
    """Return the program of a command, and those of its arguments that are files."""
    program, *arguments = shell.split(command)
    files = []
    for word in filter(None, (shutil.which(program), *arguments)):
        with suppress(OSError):  # an argument may be too long for a path
            if Path(word).is_file():
                files.append(Path(word))
    return files


def _is_python(file: Path) -> bool:
    with suppress(OSError), file.open("rb") as opened:
        first_line = opened.readline(256)
        return file.suffix == ".py" or (first_line.startswith(b"#!") and b"python" in first_line)
    return False


class _Seen(NamedTuple):
    """The state of a protocol's code at the last call of ``running_digest``."""

    fingerprint: Fingerprint
    specs: dict[str, object]
    """The ``__spec__`` of each imported module, in the order of ``sys.modules``. A reload replaces
    that object."""


_seen: Final[dict[str, _Seen]] = {}


def running_digest(protocol: str) -> str:
    """Return a digest of the code that this process runs as ``protocol``; "" if that is built in.

    Python keeps running an imported module after its file has changed. In that case, warn and
    return ``UNKNOWN``. If the protocol is an external command whose files have changed, end the
    process that is kept for reuse, so that the next run starts the new code.
    """
    fingerprint = fingerprint_of(protocol)
    if not fingerprint:
        return ""
    before = _seen.get(protocol)
    if command_of(protocol) is None:
        if _is_outdated(protocol, before, fingerprint):
            warnings.warn(
                f"a file of {protocol} has changed since Python imported it, so the "
                "results may be those of the old code; restart Python to test the new code",
                stacklevel=2,
            )
            return UNKNOWN
    elif before is not None and before.fingerprint != fingerprint and commands.may_run(protocol):
        with suppress(ChildFailure):  # the first run reports a program that fails
            commands.acquire(protocol).close()
    specs = {name: _spec_of(name) for name in list(sys.modules) if name in fingerprint}
    _seen[protocol] = _Seen(fingerprint, specs)
    if UNKNOWN in fingerprint.values():
        return UNKNOWN
    return sha256(msgspec.json.encode(fingerprint)).hexdigest()


def joint_digest(names: Iterable[str]) -> str:
    """Join the ``running_digest`` of several protocols, attacks and checks."""
    digests = [running_digest(name) for name in names]
    return UNKNOWN if UNKNOWN in digests else "".join(digests)


def _is_outdated(protocol: str, before: _Seen | None, now: Fingerprint) -> bool:
    """Whether this process may still run an old version of the protocol's files.

    ``before`` is the state at the previous check, if any, and ``now`` describes the files on disk.
    A change has taken effect only if the changed modules and the protocol's own module have all
    been reloaded, each after the modules that it imports.
    """
    if before is None:  # a script may have imported the protocol long before its first sweep
        return any(map(is_edited, now))
    changed = [name for name, digest in before.fingerprint.items() if now.get(name) != digest]
    imported = [name for name in changed if name in now and name in {*before.specs, *sys.modules}]
    if not imported:
        return False
    for name in (*imported, protocol.partition(":")[0]):
        # The same ``__spec__`` object means that the module wasn't reloaded. If the module was
        # first imported after the previous check, it is unknown which version was loaded.
        if name not in before.specs or _spec_of(name) is before.specs[name]:
            return True
    # A reload moves a module to the end of ``sys.modules``. So the modules were reloaded in the
    # order of their imports only if their relative order there is the same as before.
    order_now = [name for name in list(sys.modules) if name in before.specs and name in now]
    return order_now != [name for name in before.specs if name in order_now]


def _spec_of(name: str) -> object:
    return getattr(sys.modules.get(name), "__spec__", None)

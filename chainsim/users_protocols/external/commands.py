"""Tracks which external protocol commands may be started, and pools their idle processes.

An *external protocol* is a user's consensus protocol that runs as a child process (``Child``). A
scenario names it by its command, as in ``exec:node protocol.js``. When the process starts, chainsim
sends it a hello message, and it answers with its properties, such as its fault model. After this
*handshake*, those properties become part of the protocol's name in the scenario.

Only the caller can allow a command, on the command line or in Python. A command in a scenario file
or saved run merely records what ran; it is never started without that permission.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from threading import Lock
from typing import Any, Final

from chainsim.support import wall_clock
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.child import Child, ChildFailure
from consensus.declaring.external import command_of, name_of
from consensus.declaring.lookup import is_external
from scenarios.support import shell
from scenarios.syntax.overrides import Setting, parse_setting, parse_value

PATH: Final = "consensus.protocol"
"""The field of a scenario that names its protocol."""

_allowed: Final[set[str]] = set()
_idle: Final[dict[str, Child]] = {}
"""At most one child per command that the next run can use."""
_blocks: Final[list[frozenset[str]]] = []
"""One entry for each open ``temporary_permissions`` block. All entries are the same: the commands
that were allowed before the first block began."""
_lock: Final = Lock()


def allow(*commands: str) -> None:
    """Allow these external protocol commands to run, in this process and its workers."""
    _allowed.update(commands)


@contextmanager
def temporary_permissions() -> Iterator[None]:
    """On exit, revokes the commands that were allowed inside the block and ends their idle
    processes. If blocks overlap in several threads, the last one to exit does this."""
    with _lock:
        _blocks.append(_blocks[0] if _blocks else frozenset(_allowed))
    try:
        yield
    finally:
        with _lock:
            before = _blocks.pop()
            if not _blocks:
                for command in _allowed - before:
                    _allowed.remove(command)
                    if command in _idle:
                        _idle.pop(command).close()


def allowed_commands() -> tuple[str, ...]:
    """Return the commands that are allowed so far."""
    return tuple(sorted(_allowed))


def call_allowing[T](
    commands: Iterable[str], call: Callable[..., T], /, *args: Any, **kw: Any
) -> T:
    """Allow ``commands`` and then run ``call``. Worker processes get their permissions this way."""
    allow(*commands)
    return call(*args, **kw)


def revoke() -> None:
    """Withdraw every permission, and end the idle children."""
    _allowed.clear()
    while _idle:
        _idle.popitem()[1].close()


def may_run(protocol: str) -> bool:
    """Whether the protocol needs no command, or one that is allowed."""
    command = command_of(protocol)
    return command is None or command in _allowed


def require_allowed(protocol: str) -> None:
    """Raise ``Refused`` if running the protocol needs a command that is not allowed."""
    if not may_run(protocol):
        raise Refused(
            "the scenario's protocol is a command, which chainsim starts only if you name it. "
            f"If you trust it, add{exec_flag(protocol)} (in Python: the argument command, or "
            "chainsim.users_protocols.external.allow)"
        )


def require_internal(protocol: str, feature: str) -> None:
    """Raise ``Refused`` if the protocol is a user's command or ``Node`` class. Called by a
    ``feature`` that can't work with those."""
    if is_external(protocol):
        what = "a chainsim.Node" if command_of(protocol) is None else "an external protocol"
        raise Refused(
            f"{feature} doesn't work with {what}; run, explore, shrink, replay and report do"
        )


def exec_flag(protocol: str) -> str:
    """Return `` --exec COMMAND``, to be appended to a chainsim command line that is suggested to
    the user; empty if the protocol needs no command."""
    command = command_of(protocol)
    return "" if command is None else f" --exec {shell.quote(command)}"


def setting(command: str) -> str:
    """Allow and start ``command``; return the ``PATH=VALUE`` override that makes it a scenario's
    protocol. Raises ``Refused`` if the handshake fails."""
    if not command.isprintable():
        raise Refused(f"the command {command!r} has control characters")
    allow(command)
    try:
        if command not in _idle:
            _idle[command] = Child(command)
    except ChildFailure as failure:
        raise Refused(str(failure)) from None
    return f"{PATH}={json.dumps(declared_name(_idle[command]), ensure_ascii=False)}"


def cpu_ns() -> int:
    """Return the CPU time of all child processes, ended or idle. Call this between runs, because
    a child that a run is using is not counted."""
    return wall_clock.children_cpu_ns() + sum(child.cpu_ns() for child in list(_idle.values()))


def resolved(settings: Iterable[Setting]) -> tuple[Setting, ...]:
    """Return the settings, with ``setting(command)`` in place of each one that selects an external
    protocol. That allows and starts its command."""
    results = []
    for given in settings:
        command = command_of(str(parse_value(given.value))) if given.field == PATH else None
        results.append(given if command is None else parse_setting(setting(command)))
    return tuple(results)


def resolved_name(protocol: str) -> str:
    """Allow and start an external protocol; return its name, extended with what it declares in the
    handshake. Built-in names are returned unchanged. Raises ``Refused``."""
    command = command_of(protocol)
    return protocol if command is None else str(json.loads(parse_setting(setting(command)).value))


def declared_name(child: Child) -> str:
    """Return the protocol name that encodes a child's command and its answer to hello."""
    return encode_protocol_name(child.command, child.greeting)


def encode_protocol_name(command: str, hello: wire.Greeting) -> str:
    """Return the protocol name that encodes a command and the answer ``hello``."""
    has_disk = "diskless" not in hello.features
    return name_of(
        command, hello.fault_model, hello.links, hello.progress_us, hello.resilience, has_disk
    )


def acquire(protocol: str, *, fresh: bool = False) -> Child:
    """Take an idle child process for one run, or start one; ``fresh`` always starts a new one."""
    require_allowed(protocol)
    command = command_of(protocol)
    assert command is not None
    child = None if fresh else _idle.pop(command, None)
    if child is None or not _reset_child(child):
        child = Child(command)
    if declared_name(child) != protocol:
        declared = declared_name(child).partition(":")[0]
        child.fail(
            "misuse", f"declares {declared}, but the scenario has {protocol.partition(':')[0]}"
        )
    child.is_fresh = False
    return child


def release(child: Child) -> None:
    """Keep a child process for the next run if it supports ``reset``; otherwise end it."""
    reusable = child.is_ready and "reset" in child.greeting.features and child.command in _allowed
    if not reusable or _idle.setdefault(child.command, child) is not child:
        child.close()


def _reset_child(child: Child) -> bool:
    """Reset an idle child process for a new run; end it if the reset fails."""
    with suppress(ChildFailure):
        # A child that has served no run needs no reset. The others must answer the reset with an
        # empty list of effects.
        if child.is_idle() and (
            child.is_fresh
            or not child.decode(wire.EFFECTS, child.exchange(wire.ENCODER.encode(wire.Reset())))
        ):
            return True
    child.close()
    return False

"""Refuses the names in a test's fault that can never match, even if the fault is optional.

The scenario loader checks most names. It lets these pass, because stored scenarios may have them,
or because only a user's own code knows the right ones: timers, kinds of packets, and clients where
a validator is needed.
"""

import inspect
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from chainsim.runs.build import Simulation
from chainsim.simulation.host_base import RUN_REPLICAS
from chainsim.testing.errors import WrongUse
from consensus.declaring.external import command_of
from consensus.declaring.lookup import PROTOCOLS, find_protocol
from scenarios.errors import did_you_mean, typo_hint
from scenarios.faults import Fault
from scenarios.faults.process import FireTimer, Prompt

_PACKET: Final = "packet:"
_QUOTED_WORD: Final = re.compile(r"""["']([\w-]+)["']""")


def refuse_impossible_names(simulation: Simulation, fault: Fault) -> None:
    """Raise ``WrongUse`` if a name in ``fault`` stands for nothing that it could act on."""
    protocol = simulation.scenario.consensus.protocol
    if isinstance(fault, Prompt):
        _require_validators(simulation, fault)
    if isinstance(fault, FireTimer):
        _require_timer(protocol, fault.timer)
    for type_ in _message_types(fault):
        if type_.startswith(_PACKET):
            _refuse_typo(protocol, "kind of message", type_.removeprefix(_PACKET))


def _require_validators(simulation: Simulation, fault: Prompt) -> None:
    world = simulation.world
    for name in fault.selectors():
        host = world.network.hosts.get(name)
        if host is not None and host.kind not in RUN_REPLICAS and name not in world.latecomers:
            raise WrongUse(f"{fault.kind} acts only on validators; {name} is not one of c.nodes")


def _require_timer(protocol: str, timer: str) -> None:
    if protocol not in PROTOCOLS:
        _refuse_typo(protocol, "timer", timer)
    elif timer not in (known := _declared_timers(protocol)):
        raise WrongUse(f'{protocol} has no timer "{timer}"{did_you_mean(timer, known)}')


def _declared_timers(protocol: str) -> tuple[str, ...]:
    """The timers of a built-in replica, which a user's variant of it inherits."""
    return getattr(find_protocol(protocol), "TIMER_NAMES", ())


def _refuse_typo(protocol: str, what: str, name: str) -> None:
    """Refuse a name that a user's class doesn't spell out, if it has one that is nearly the same.
    Code can compute names, as in ``round-2``, so no other name is known to be wrong."""
    if command_of(protocol) is not None or re.search(r"\d", name):
        return
    known = {*_declared_timers(protocol), *_names_in_source(find_protocol(protocol))}
    if name not in known and (hint := typo_hint(name, known)):
        raise WrongUse(f'{protocol} has no {what} "{name}"{hint}')


def _names_in_source(factory: Any) -> Iterator[str]:
    """Yield the one-word strings in a protocol's classes, and the classes and string constants of
    their modules. The rest of a module is left out, since it may have the test with the typo."""
    for owner in getattr(factory, "__mro__", (factory,)):
        with suppress(OSError, TypeError):  # not every class has source
            yield from _QUOTED_WORD.findall(inspect.getsource(owner))
        for name, value in getattr(inspect.getmodule(owner), "__dict__", {}).items():
            if isinstance(value, type):
                yield name
            # A variant's timer has a tuple as its key.
            for item in value if isinstance(value, tuple) else (value,):
                if isinstance(item, str):
                    yield item


def _message_types(fault: Fault) -> Iterator[str]:
    if fault.when is not None and fault.when.type:
        yield fault.when.type
    for action in fault.primitives():
        yield from getattr(action, "types", ())
        yield from getattr(action, "until_types", ())

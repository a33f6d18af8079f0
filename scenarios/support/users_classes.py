"""Imports a user's check or attack, and rejects a class whose methods would never be called.

Users subclass ``chainsim.Check`` or ``chainsim.Attack``, override its *hooks* (the methods
``on_...``), and name the class in a scenario as ``module:Class``.
"""

from collections.abc import Callable

from consensus.declaring.lookup import import_named
from consensus.errors import ConfigurationError
from nodes.byzantine.users import Attack
from scenarios.errors import did_you_mean
from scenarios.support.signatures import signature_of


def find_attack(name: str) -> type[Attack]:
    """Import the attack ``module:Class``. Raises ``ConfigurationError``."""
    return find_subclass(name, "behaviour", Attack)


def find_subclass[T](name: str, kind: str, base: type[T]) -> type[T]:
    """Import ``module:Class``, which must subclass ``base`` and override some of its hooks.
    ``kind`` is the word for the class in error messages. Raises ``ConfigurationError``."""
    cls = import_named(name, kind)
    if not (isinstance(cls, type) and issubclass(cls, base)):
        raise ConfigurationError(f"{name} is not a subclass of chainsim.{base.__name__}")
    hooks = [method for method in vars(base) if method.startswith("on_")]
    for method in dir(cls):
        if method.startswith("on_") and method not in hooks and callable(getattr(cls, method)):
            hint = did_you_mean(method, hooks)
            raise ConfigurationError(f"{name} has {method}, which chainsim never calls{hint}")
    if all(getattr(cls, hook) is getattr(base, hook) for hook in hooks):
        verb = f"{base.__name__.lower()}s"  # "checks" or "attacks"
        raise ConfigurationError(f"{name} {verb} nothing; define one of {', '.join(hooks)}")
    if not _accepts_arguments(cls, 0):
        raise ConfigurationError(f"{name}.__init__ must need no argument besides self")
    for hook in hooks:
        parameters = signature_of(getattr(base, hook)).parameters
        if not _accepts_arguments(getattr(cls, hook), len(parameters)):
            raise ConfigurationError(f"{name}.{hook} must take ({', '.join(parameters)})")
    return cls


def _accepts_arguments(function: Callable[..., object], arguments: int) -> bool:
    try:
        signature_of(function).bind(*range(arguments))
    except TypeError:
        return False
    return True

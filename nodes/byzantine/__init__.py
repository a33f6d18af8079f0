"""Byzantine validators: honest nodes inside a wrapper that makes them misbehave.

A *behaviour* is one kind of attack, such as staying silent or signing conflicting votes. It filters
what the honest node receives and rewrites what it sends. Its *traits* are class attributes that
describe it. A scenario names a behaviour from ``BEHAVIOURS``, or a user's own class.
"""

from nodes.byzantine.attacker import Accessory, Attacker, Draws, Options
from nodes.byzantine.base import Behaviour
from nodes.byzantine.behaviours import BEHAVIOURS
from nodes.byzantine.users import UsersBehaviour
from nodes.byzantine.wrapper import Byzantine, Disguise, HostileNode


def is_user_attack(name: str) -> bool:
    """Whether ``name`` refers to a user's own attack, which is written ``module:Class``."""
    return ":" in name


def behaviour_traits(name: str) -> type[Behaviour]:
    """The class that declares the traits of the behaviour ``name``, or the base class if the name
    is unknown. No user's code is imported, so the name may come from a stored run."""
    return UsersBehaviour if is_user_attack(name) else BEHAVIOURS.get(name, Behaviour)


__all__ = [
    "BEHAVIOURS",
    "Accessory",
    "Attacker",
    "Behaviour",
    "Byzantine",
    "Disguise",
    "Draws",
    "HostileNode",
    "Options",
    "behaviour_traits",
    "is_user_attack",
]

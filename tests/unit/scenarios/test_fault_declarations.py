"""Every fault is registered and declares what reports, the dashboard and the manual need."""

import pkgutil
from importlib import import_module

import pytest

from nodes.hostile_clients import ATTACKS
from scenarios import faults
from scenarios.faults import FAULTS, Fault, primitives
from scenarios.faults.client import ClientFault


def test_every_fault_class_without_subclasses_is_registered_under_a_unique_kind() -> None:
    classes = {
        value
        for module in pkgutil.iter_modules(faults.__path__, f"{faults.__name__}.")
        for value in vars(import_module(module.name)).values()
        if isinstance(value, type) and issubclass(value, Fault)
    }
    bases = {base for each in classes for base in each.__bases__}
    assert classes - bases <= set(FAULTS.values())


@pytest.mark.parametrize("kind", FAULTS)
def test_a_fault_declares_its_own_description_and_phrase(kind: str) -> None:
    fault = FAULTS[kind]
    assert fault.__doc__
    assert "PHRASE" in vars(fault)
    assert fault.PHRASE.format(who="Manila", was="was")


@pytest.mark.parametrize("kind", FAULTS)
def test_a_fault_has_no_misspelt_trait(kind: str) -> None:
    fault = FAULTS[kind]
    known = {name for base in fault.__mro__[1:] for name in getattr(base, "__annotations__", ())}
    assert {name for name in vars(fault) if name.isupper()} <= known


def test_every_client_fault_has_an_attack_and_every_attack_a_fault() -> None:
    assert {kind for kind in FAULTS if issubclass(FAULTS[kind], ClientFault)} == set(ATTACKS)


def test_every_fault_primitive_declares_why_it_may_have_no_effect() -> None:
    classes = [it for it in vars(primitives).values() if isinstance(it, type)]
    silent = {it.__name__ for it in classes if issubclass(it, primitives.Primitive) and not it.IDLE}
    # A behaviour and a handed message have their own reasons, and a new key waits for the ledger.
    assert silent == {"Primitive", "OnNodes", "Hostile", "HostileInRound", "Hand", "NewKey"}

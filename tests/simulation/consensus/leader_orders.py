"""Orders of leaders, and variants of PBFT and QBFT that declare them."""

from msgspec.structs import replace


def backwards(committee, view, _last):
    return committee.leaders[(-1 - view) % len(committee.leaders)]


def two_views_each(committee, view, _last):
    return committee.primary(view // 2)


def variant(base, name, init=None, **fields):
    """A subclass with these fields in its declaration. Runs import it from this module."""
    members = {"__module__": __name__, "DECLARATION": replace(base.DECLARATION, **fields)}
    if init:
        members["__init__"] = init
    globals()[name] = type(name, (base,), members)
    return f"{__name__}:{name}"

"""Lists the fields that all faults share, and those that are specific to each kind."""

from msgspec import structs

from scenarios.faults import FAULTS, Fault, NodeFault
from scenarios.faults.base import When
from tests.docs.fields import section

SHARED = NodeFault.__struct_fields__
"""The timing and targets, which the pages describe once."""


def own_fields(kind: type[Fault]) -> list[str]:
    """The fields of a fault, without the shared ones."""
    return [field.encode_name for field in structs.fields(kind) if field.name not in SHARED]


def sections() -> str:
    """A section on the shared fields, one on triggers, and one for each kind of fault."""
    kinds = [section(f"## {name}", kind, SHARED) for name, kind in FAULTS.items()]
    return section("## Shared fields", NodeFault) + section("## when", When) + "".join(kinds)

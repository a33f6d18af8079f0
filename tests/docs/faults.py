"""Lists the fields that are specific to each kind of fault."""

from __future__ import annotations

from msgspec import structs

from scenarios.faults import Fault, NodeFault


def own_fields(kind: type[Fault]) -> list[str]:
    """The fields of a fault, without the timing and targets that the page describes once."""
    shared = {field.encode_name for field in structs.fields(NodeFault)}
    return [field.encode_name for field in structs.fields(kind) if field.encode_name not in shared]

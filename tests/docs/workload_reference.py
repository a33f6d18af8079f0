"""Every field of every workload, with its type, default and meaning, for the reference page."""

from collections.abc import Iterator

from scenarios.syntax.conversion import struct_type
from scenarios.syntax.descriptions import as_text
from scenarios.workload import WORKLOADS
from scenarios.workload.steady import Steady
from tests.docs.fields import field_row, inner_tables


def sections() -> Iterator[tuple[str, str, list[tuple[str, ...]]]]:
    """Each workload's kind, description and rows of (field, type, default, meaning).

    The fields that all steady workloads share come last, in a section of their own.
    """
    shared = list(field_rows(Steady, ""))
    for kind, workload in WORKLOADS.items():
        if kind == "verbs":  # They have a section of their own.
            continue
        description = "\n\n".join(map(as_text, (workload.__doc__ or "").split("\n\n")))
        rows = list(field_rows(workload, ""))
        if issubclass(workload, Steady):
            description += "\n\nIt also has the [rate fields](#rate-fields)."
            rows = [row for row in rows if row not in shared]
        yield kind, description, rows
    yield "rate-fields", "The workloads with a steady rate share these fields.", shared


def field_rows(cls: type, prefix: str) -> Iterator[tuple[str, ...]]:
    """The name, type, default and meaning of each field of a table, nested ones included."""
    for field in struct_type(cls).fields:
        yield field_row(cls, field, prefix)
        for suffix, nested in inner_tables(field.type):
            yield from field_rows(nested, f"{prefix}{field.encode_name}{suffix}.")

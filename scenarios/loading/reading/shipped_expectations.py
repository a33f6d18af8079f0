"""Drops the expectations of a shipped scenario, once an option or a typed command changes its run.

They describe the unchanged run, and the user never asked for them. Whatever the user wrote, in a
file or an override, is always judged. The *document* is the parsed file, merged over its bases.
"""

from collections.abc import Collection
from typing import Final

from scenarios.loading.reading.saved_by import allowed_refusals
from scenarios.loading.reading.sources import Source
from scenarios.support.data_files import shipped
from scenarios.syntax.raw import table_at

DROPPED_KEYS: Final = (
    "within", "min_height", "max_view_changes", "finality_p99", "culprits", "sometimes",
    "halt_alone_never", "fork_alone_never", "max_downtime_per_year", "receipts", "balance",
    "metric", "refusals", "obligations",
)  # fmt: skip
"""The keys of ``[expect]`` that can go. Expected violations, ``beside`` and ``checks`` stay."""


def drop_shipped_expectations(
    source: Source, overridden: Collection[str], keys: Collection[str] = DROPPED_KEYS
) -> bool:
    """Remove the shipped expectations with these ``keys`` from the document, except those that one
    of the ``overridden`` paths changes. Return whether any was removed."""
    chain = (source, *source.bases())
    origin = next((file for file in chain if file.name in shipped() and file.is_shipped), None)
    if origin is None:
        return False
    expect = table_at(source.document, "expect")
    allowed = allowed_refusals(expect)
    dropped = []
    for key, value in list(table_at(origin.document, "expect").items()):
        path = f"expect.{key}"
        is_inherited = source.defaulting(path).depth >= origin.depth
        is_overridden = any(field.partition("[")[0] in ("expect", path) for field in overridden)
        is_demand = key in keys and value != "ignore"
        if is_demand and is_inherited and not is_overridden:
            dropped.append(key)
            del expect[key]
    if "receipts" in dropped:
        expect["receipts"] = allowed
    return bool(dropped)

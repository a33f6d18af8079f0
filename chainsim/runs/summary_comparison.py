"""Compares a run's stored summary with that of its replay, to detect a damaged or edited file.

No signature protects the summary, yet the command ``show`` relies on some of its fields. Only those
fields are compared.
"""

from pathlib import Path

import msgspec

from chainsim.results.storage.run_folder import SUMMARY
from chainsim.results.values.summary import RunSummary, from_json


def summary_difference(folder: Path, replayed: RunSummary, *, is_same_release: bool) -> str:
    """Names the first field that differs; empty if none does."""
    try:
        stored = from_json((folder / SUMMARY).read_bytes())
    except OSError, ValueError:
        return f"{SUMMARY} is damaged"
    if not is_same_release:
        # Releases correct their measurements, but equal traces either have a fork or don't.
        is_wrong = stored.fork is not msgspec.UNSET and bool(stored.fork) != bool(replayed.fork)
        fields = ["fork"] if is_wrong else []
    else:
        expected = _shown_fields(replayed)
        fields = [name for name, value in _shown_fields(stored).items() if value != expected[name]]
    return f"the field {fields[0]} of {SUMMARY} differs from the replay's" if fields else ""


def _shown_fields(summary: RunSummary) -> dict[str, object]:
    """The fields of a summary that ``show`` reads, by name."""
    return {
        # Only a saved run's proofs name their files.
        "fork": summary.fork and msgspec.structs.replace(summary.fork, proofs=()),
        "scenario": summary.scenario,
        "protocol": summary.protocol,
        "schedule": bool(summary.schedule),
        "clock": summary.clock,
        "virtual_time_us": summary.virtual_time_us,
        "nodes": [(node.id, node.name) for node in summary.nodes],
        "party_names": summary.party_names,
        "faults": summary.faults,
        "service": (summary.service.periods, summary.service.measured.periods),
        "transactions": summary.transactions.final,
    }

"""Generates the pages' tables from the code's registries and saved measurements."""

import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

from chainsim.benchmark import runner
from chainsim.benchmark.measure import BenchRow
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.suite import CHECKS, CONTRACTS, ELECTIONS, JUSTIFICATIONS
from chainsim.cli.write_and_run.list import _descriptions_by_heading
from chainsim.studies.attack.values import Answer
from chainsim.support.exit_codes import ExitCode
from chainsim.users_protocols.external import wire
from consensus.encoding import encode
from consensus.pbft.evidence import KINDS
from consensus.records import HaltedRecord
from nodes import durable, wal
from nodes.byzantine import BEHAVIOURS
from scenarios.faults import FAULTS
from scenarios.support import data_files
from scenarios.tables.metrics import METRICS
from scenarios.verbs.table import BUSINESS, GOVERNANCE
from scenarios.workload.market.features import FEATURES
from tests.docs import (
    api_reference,
    byzantine,
    change_values,
    check_reference,
    code_examples,
    command_reference,
    consensus,
    dashboard,
    data_file_reference,
    faults,
    harness_reference,
    headlines,
    instruments,
    listed_values,
    node_reference,
    output_reference,
    outputs_page,
    pipe_reference,
    quantities,
    run_folder_reference,
    saved_figures,
    settings,
    transaction_reference,
    trust,
    verb_reference,
    workload_reference,
)
from tests.docs.fields import members, table, table_with_notes

ROOT = Path(__file__).parents[2]


def fault_kinds() -> str:
    """Tabulates the faults from module docstrings, or class docstrings where a module is shared."""
    per_module = Counter(kind.__module__ for kind in FAULTS.values())
    rows = []
    for name, kind in FAULTS.items():
        alone = per_module[kind.__module__] == 1
        description = first_sentence(kind.__module__) if alone else summary(kind)
        fields = ", ".join(f"`{field}`" for field in faults.own_fields(kind))
        rows.append((f"[`{name}`](../../docs/fields/faults.md#{name})", description, fields))
    return table(("fault", "description", "own fields"), rows)


def behaviours() -> str:
    rows = []
    for name, kind in sorted(BEHAVIOURS.items()):
        options = ", ".join(f"`{option}`" for option in kind.OPTIONS)
        rows.append((f"`{name}`", first_sentence(kind.__module__), options or "none"))
    return table(("behaviour", "description", "options"), rows)


def unsteady() -> str:
    faults = (name for name, kind in FAULTS.items() if not kind.STEADY and name != "byzantine")
    attacks = sorted(name for name, kind in BEHAVIOURS.items() if not kind.STEADY)
    rows = [("faults", faults), ("behaviours", attacks)]
    cells = [(label, ", ".join(f"`{name}`" for name in names)) for label, names in rows]
    return table(("registry", "kinds that prevent skipping"), cells)


def summary(kind: type) -> str:
    """The first sentence of a class's docstring."""
    text = " ".join((kind.__doc__ or "").split())
    return re.sub("``", "`", re.split(r"(?<=\.)\s", text, maxsplit=1)[0])


def market_features() -> str:
    """Lists the names of the features of the ``market`` workload."""
    return ", ".join(f"`{name}`" for name in FEATURES) + ".\n"


def shipped_scenarios() -> str:
    """Lists the names of the shipped scenarios under the headings of ``chainsim list``."""
    scenarios = sorted(data_files.headings())
    lines = []
    for heading, group in _descriptions_by_heading(scenarios).items():
        names = ", ".join(f"`{name}`" for name in group)
        lines.append(f"- **{heading}.** {names}\n")
    return "".join(lines)


def properties() -> str:
    """Tabulates each check with its module docstring as the definition."""
    rows = []
    for name, check in (CHECKS | ELECTIONS | JUSTIFICATIONS | CONTRACTS).items():
        assert isinstance(check, type)
        definition = sys.modules[check.__module__].__doc__ or ""
        if name in DESCRIBED_ELSEWHERE:
            definition = definition.partition("\n\n")[0]
        text = " ".join(definition.split())
        rows.append((f"`{name}`", check.kind, re.sub("``", "`", text)))
    return table_with_notes(("property", "kind", "definition"), rows)


def saved_table(area: str, heading: Iterable[str] = ("measurement", "result")) -> str:
    """Tabulates the saved figures of an acceptance area, and names the measured code."""
    rows = saved_figures.figures(area).items()
    return f"{table(heading, rows)}\n{saved_figures.origin(area)}\n"


def unseen_bugs() -> str:
    """Tabulates the score on unseen bugs by protocol."""
    heading = ("protocol", "sweeps that found their bug", "bugs that no sweep found")
    return f"{table(heading, saved_figures.unseen_bugs())}\n{saved_figures.origin('unseen')}\n"


def bench_rows() -> str:
    """Tabulates the saved benchmark results."""

    def cells(row: BenchRow) -> Iterable[str]:
        yield f"`{row.name}`"
        yield f"{row.ms_each:,.0f}" if row.ms_each >= 100 else f"{row.ms_each:g}"
        yield f"{row.delivered_per_s:,}" if row.delivered_per_s else ""
        yield f"{row.peak_mb:,}"

    saved = runner.read(saved_figures.MEASURED / "bench.json")
    heading = ("row", "ms each", "delivered a second", "peak MB")
    rows = [cells(row) for row in saved.rows]
    origin = f"These are the results of version {saved.chainsim}, on Python {saved.python}."
    return f"{table(heading, rows)}\n{origin}\n"


def proofs() -> str:
    """Tabulates each kind of evidence with the accusation that it proves."""
    kinds: dict[str, list[str]] = {}
    for kind, judge in KINDS.items():
        claim = (judge.__doc__ or "").splitlines()[0].removeprefix("Judge the claim that ")
        kinds.setdefault(claim[0].upper() + claim[1:], []).append(f"`{kind}`")
    rows = [(", ".join(names), claim) for claim, names in kinds.items()]
    return table(("kind", "what it proves"), rows)


DESCRIBED_ELSEWHERE = (
    "auctions",
    "authority",
    "claims",
    "consent",
    "conservation",
    "coupons",
    "delivery-versus-payment",
    "economics",
    "eligibility",
    "entitlements",
    "equal-state-roots",
    "no-needless-view-change",
    "obligations",
    "offers",
    "one-signed-digest",
    "programme-cap",
    "registers",
    "restraints",
    "securities",
    "step-order",
)
"""Checks whose docstrings, after their first line, repeat rules that the page links to."""


def disk_files() -> str:
    """Tabulates the files on a validator's disk."""
    rows = [
        (f"`{durable.SUPERBLOCK}`", "whose disk it is, and how far each file is durable", "yes")
    ]
    for area, format_ in durable.FORMATS.items():
        rows.append((f"`{area}`", format_.holds, "yes" if format_.binds else "no: fetched again"))
    return table(("file", "content", "is its loss amnesia?"), rows)


def disk_example() -> str:
    """Formats the example vote log as an annotated hex dump."""
    data = example_log()
    header, record = wal.frame_end_offsets(data)
    parts = [(0, len(wal.MAGIC), "magic")]
    for start, end, what in (
        (len(wal.MAGIC), header, "header: generation 1, began with no record"),
        (header, record, "record: this replica has stopped for good"),
    ):
        parts += [
            (start, start + 4, "length"),
            (start + 4, start + wal.OVERHEAD, "checksum"),
            (start + wal.OVERHEAD, end, what),
        ]
    lines = []
    for start, end, what in parts:
        for at in range(start, end, 16):
            note = what if at == start else ""
            lines.append(f"{at:4}  {data[at : min(at + 16, end)].hex(' '):47}  {note}".rstrip())
    return "```text\n" + "\n".join(lines) + "\n```\n"


def example_log() -> bytes:
    """Builds the one-record vote log shown on the disk format page."""
    id_ = wal.FileId("v0", "log")
    return wal.new_file(id_) + wal.frame(id_.key, 1, encode(HaltedRecord("another state")))


def paxos_listing() -> str:
    """The shipped example without its docstring, as a block that the page's commands can import."""
    _, code = (ROOT / "chainsim/examples/paxos.py").read_text("utf-8").split("\n\n", 1)
    return f"```python\n# Save as paxos.py\n{code}```\n"


def sequencer_listing() -> str:
    return f"```js\n{(ROOT / 'docs/examples/sequencer.js').read_text('utf-8')}```\n"


def first_sentence(module: str) -> str:
    """The first line of a module's docstring, without the ``name`` that it may begin with."""
    line = (sys.modules[module].__doc__ or "").strip().splitlines()[0]
    line = re.sub(r"^``[\w-]+``: ", "", line)
    return re.sub("``", "`", line[0].upper() + line[1:])


def workload(summary: str, rows: Iterable[Iterable[str]]) -> str:
    """The description of a workload, and the table of its fields."""
    return f"{summary}\n\n{table(('field', 'type', 'default', 'meaning'), rows)}"


def verb_fields() -> str:
    """The fields that each verb takes, and the meaning of each field."""
    by_verb = table(("verb", "required", "optional"), verb_reference.fields_by_verb())
    return f"{by_verb}\n{table(('field', 'type', 'meaning'), verb_reference.meanings())}"


GENERATED: dict[str, Callable[[], str]] = {
    "headlines": headlines.section,
    "trust": lambda: table(("power", "who has it"), trust.rows()),
    "metrics": lambda: table(
        ("figure", "label", "unit", "definition"),
        [(f"`{n}`", it.label, it.unit, it.meaning) for n, it in METRICS.items()],
    ),
    "scenario-tables": settings.scenario_tables,
    "besu-rules": settings.besu_rules,
    "file-options": data_file_reference.options,
    "log-columns": data_file_reference.log_columns,
    "api-functions": api_reference.functions,
    "api-tables": api_reference.tables,
    "submit-json": output_reference.submit,
    "seats-json": partial(output_reference.sections, output_reference.SEATS),
    "explore-json": partial(output_reference.sections, output_reference.SWEEP),
    "stress-json": partial(output_reference.sections, output_reference.STRESS),
    "costs-json": output_reference.costs,
    "summary-json": partial(output_reference.sections, run_folder_reference.SUMMARY),
    "older-summaries": run_folder_reference.older_summaries,
    "show-json": partial(output_reference.sections, run_folder_reference.SHOW),
    "verify-json": run_folder_reference.verify,
    "compare-json": run_folder_reference.compare,
    **listed_values.GENERATED,
    **outputs_page.GENERATED,
    "trace-records": run_folder_reference.trace_records,
    "log-table": run_folder_reference.log,
    "programme-history": run_folder_reference.programme_history,
    "goaml-settings": run_folder_reference.goaml,
    "codes": lambda: table(
        ("code", "for example"),
        [
            (f"`{code}`", " ".join((example.__doc__ or "").split()))
            for code, example in code_examples.EXAMPLES.items()
        ],
    ),
    **command_reference.GENERATED,
    "attack-answers": lambda: members("answer", Answer),
    **node_reference.GENERATED,
    "exit-codes": lambda: members("code", ExitCode),
    "protocols": lambda: table(*consensus.compared()),
    "faults": fault_kinds,
    "fault-fields": faults.sections,
    "transaction-reference": lambda: "".join(
        f"\n## {name}\n\n{summary}\n"
        + ("\n" + table(("field", "type", "default", "remark"), rows) if rows else "")
        for name, summary, rows in transaction_reference.sections()
    ),
    **{
        f"workload-{kind}": partial(workload, summary, rows)
        for kind, summary, rows in workload_reference.sections()
    },
    "verb-senders": lambda: table(("verb", "transaction", "sent by"), verb_reference.senders()),
    "verb-fields": verb_fields,
    "quantities": quantities.notations,
    "instruments": instruments.presets,
    "business-verbs": partial(verb_reference.examples, BUSINESS),
    "governance-verbs": partial(verb_reference.examples, GOVERNANCE),
    "market-features": market_features,
    "shipped-scenarios": shipped_scenarios,
    "unsteady": unsteady,
    "behaviours": behaviours,
    "pipe-greeting": pipe_reference.greeting,
    "pipe-events": partial(pipe_reference.lines, wire.AnyEvent),
    "pipe-effects": partial(pipe_reference.lines, wire.Effect),
    **harness_reference.TABLES,
    "paxos": paxos_listing,
    "sequencer": sequencer_listing,
    "dashboard-keys": dashboard.keys,
    "dashboard-commands": dashboard.commands,
    "dashboard-health": dashboard.health,
    "disk-files": disk_files,
    "disk-example": disk_example,
    "unseen-bugs": unseen_bugs,
    "false-alarms": lambda: saved_table("false-alarms", ("runs", "seeds with an alarm")),
    "screening": lambda: saved_table("screening"),
    "screening-orders": lambda: saved_table("screening-orders"),
    "bench-rows": bench_rows,
    "properties": properties,
    "stalls": lambda: members("category", Failure),
    **check_reference.GENERATED,
    **change_values.GENERATED,
    "proofs": proofs,
    "proven-byzantine": lambda: table(("behaviour", "proven against it"), byzantine.proven()),
}
"""Table generators by the name in a page's ``generated`` marker."""

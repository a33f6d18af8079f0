"""Tables of the pages that follow from the code's own tables."""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

import msgspec
import rich_click as click

from chainsim.checks import CHECKS
from chainsim.cli.group import cli
from chainsim.dashboard.app import KEYS
from chainsim.dashboard.live_faults import LIVE_BEHAVIOURS, LIVE_FAULTS
from chainsim.explore.mutation import report as bug_report
from chainsim.explore.mutation.table import BugTable, shares
from chainsim.selftest.bench import goals as bench_goals
from chainsim.selftest.bench import runner
from chainsim.selftest.bench.measure import Row
from chainsim.selftest.goals.readings import BUGS, Readings, bug_table
from chainsim.selftest.goals.rows import lines_of
from chainsim.selftest.goals.saved import SAVED, filled, load
from consensus.declaration import Declaration
from consensus.encoding import encode
from consensus.pbft.evidence import KINDS
from consensus.records import HaltedRecord
from nodes import durable, wal
from nodes.byzantine import BEHAVIOURS, Attacker, Twins
from nodes.hostile_clients import ClientAttacker
from nodes.ledger import access
from nodes.ledger.transactions import BODIES
from scenarios.faults import FAULTS
from scenarios.metrics import METRICS
from scenarios.syntax.descriptions import descriptions
from scenarios.workload import WORKLOADS
from tests.docs import consensus, faults, liars, settings
from tests.docs.pages import library
from tests.simulation.by_nature import EVERYWHERE, SOMEWHERE

ROOT = Path(__file__).parents[2]


FURTHER = "tests/measured/further.json"
"""Likewise, of ``tests.mutants.further``."""

BENCH = "tests/measured/bench.json"
"""The last measurements that ``chainsim bench --save`` kept for the page."""


def expected_in_vain() -> str:
    """What shipped scenarios expect of PBFT alone."""
    rows = [("any", f"`{name}`", why) for name, why in EVERYWHERE.items()]
    for scenario, missed in SOMEWHERE.items():
        told: dict[str, list[str]] = {}
        for name, why in missed.items():
            told.setdefault(why, []).append(f"`{name}`")
        rows += [(f"`{scenario}`", ", ".join(names), why) for why, names in told.items()]
    return table(("scenario", "expectation", "why not"), rows)


def commands() -> str:
    """The command line: how each is called, and what it does."""
    rows = []
    context = click.Context(cli, info_name="chainsim")
    for name in cli.list_commands(context):
        command = cli.get_command(context, name)
        assert command is not None
        pieces = command.collect_usage_pieces(click.Context(command, info_name=name))
        called = " ".join([name, *(piece for piece in pieces if piece != "[OPTIONS]")])
        rows.append((f"`{called}`".replace("|", "\\|"), command.get_short_help_str(200)))
    return table(("command", "does"), rows)


def shipped() -> str:
    """The scenarios of the library."""
    scenarios = library()
    return table(("scenario", "what happens"), [(f"`{s.name}`", s.title) for s in scenarios])


def rooms(registry: Mapping[str, type], heading: str) -> str:
    """A registry whose classes live in a file each: what the file says of itself, or, where it
    holds several, what each class does."""
    crowded = Counter(kind.__module__ for kind in registry.values())
    rows = []
    for name, kind in registry.items():
        alone = crowded[kind.__module__] == 1
        rows.append((f"`{name}`", first_sentence(kind.__module__) if alone else summary(kind)))
    return table((heading, "what it is"), rows)


def summary(kind: type) -> str:
    """The first sentence of a class's docstring."""
    text = " ".join((kind.__doc__ or "").split())
    return re.sub("``", "`", re.split(r"(?<=\.)\s", text, maxsplit=1)[0])


def transactions() -> str:
    """What parties can send, and what the specification knows beyond it."""
    says = {name: (body.__doc__ or "").splitlines()[0] for name, body in BODIES.items()}
    rows = [(f"`{name}`", text.replace("``", "`")) for name, text in says.items()]
    later = sorted({row.transaction for row in access.ROWS} - set(BODIES))
    note = f"\nIn `roles.csv` but not executed yet: {', '.join(f'`{name}`' for name in later)}.\n"
    return table(("transaction", "what it does"), rows) + (note if later else "")


def properties() -> str:
    """The properties with their whole definitions, as their files have them."""
    rows = []
    for name, check in CHECKS.items():
        assert isinstance(check, type)
        text = " ".join((sys.modules[check.__module__].__doc__ or "").split())
        rows.append((f"`{name}`", check.kind, re.sub("``", "`", text)))
    return table(("property", "kind", "definition"), rows)


def bugs() -> BugTable | None:
    """The last table of planted bugs that was saved."""
    return bug_table(ROOT / BUGS)


def planted_bugs(found: BugTable | None) -> str:
    """A table of planted bugs, as it was saved."""
    if found is None:
        return "Nothing was measured yet.\n"
    strategies = found.strategies
    rows = []
    for row in found.mutants:
        cells = {cell.strategy: bug_report.seeds_of(cell) for cell in row.cells}
        seeds = (cells.get(name, "") for name in strategies)
        by = bug_report.found_by(row)
        by += f": {row.unseen}" if row.unseen and not row.found else ""
        rows.append((str(row.number), row.name, row.breaks, by, *seeds, bug_report.size_of(row)))
    heading = ("#", "bug", "breaks", "found by", *strategies, "size")
    verdict = f"{bug_report.verdict(found)}. {bug_report.settings(found)}."
    return f"{table(heading, rows)}\n{verdict}\n"


def property_shares() -> str:
    """What each property finds alone, and which bugs survive without it."""
    found = bugs()
    if found is None:
        return "Nothing was measured yet.\n"
    rows = [
        (f"`{share.check}`", str(len(share.alone)), bug_report.numbers(share.lost))
        for share in shares(found.mutants)
    ]
    of = sum(row.found for row in found.mutants)
    return table(("property", f"alone finds, of {of} bugs", "bugs that survive without it"), rows)


def bench_rows() -> str:
    """Every row that was saved, with its goals."""

    def cells(row: Row) -> Iterable[str]:
        yield f"`{row.name}`"
        yield f"{row.ms_each:,.0f}" if row.ms_each >= 100 else f"{row.ms_each:g}"
        yield f"{row.heap_events_each:,.0f}"
        yield f"{row.delivered_per_s:,}" if row.delivered_per_s else ""
        yield f"{row.peak_mb:,}"
        yield "; ".join(
            f"{goal.goal}: {'reached' if goal.reached else f'{goal.times_off:.1f} times off'}"
            for goal in bench_goals.judged((row,))
        )

    saved = runner.read(ROOT / BENCH)
    heading = ("row", "ms each", "loop events", "delivered a second", "peak MB", "goals")
    return f"{table(heading, map(cells, saved.rows))}\nPython {saved.python}.\n"


def harness_goals() -> str:
    """What the harness must reach, beside the readings that are saved with the code."""
    lines = filled(lines_of(Readings({}, bugs())), load(ROOT / SAVED))
    rows = [(line.area, line.goal, line.state, line.got, line.commit) for line in lines]
    return table(("area", "goal", "state", "reading", "commit"), rows)


def headlines() -> str:
    """The few figures that the README gives, out of the same files as the tables of the pages."""
    read = {(line.area, line.goal): line.got for line in load(ROOT / SAVED)}
    cost = {row.name: f"{row.ms_each:,.3g}" for row in runner.read(ROOT / BENCH).rows}
    found = bugs()
    assert found is not None
    alarms = read["correct code", "no alarm in 100,000 seeds of all strategies"]
    rows = (
        (
            "known bugs, planted in the code, that `chainsim explore` finds",
            bug_report.verdict(found).removesuffix(" found"),
            "[docs/internals/testing.md](docs/internals/testing.md)",
        ),
        (
            "alarms of PBFT without a planted bug",
            alarms.replace(" alarms", "").replace(" seeds", " runs").split(" of random")[0],
            "[docs/internals/testing.md](docs/internals/testing.md)",
        ),
        (
            "CPU time of a run of `chainsim explore`, four validators",
            f"{cost['explore']} ms",
            "[docs/internals/performance.md](docs/internals/performance.md)",
        ),
        (
            "CPU time of a block, 4 and 64 validators",
            f"{cost['decide-4']} ms, {cost['decide-64']} ms",
            "[docs/internals/performance.md](docs/internals/performance.md)",
        ),
    )
    return table(("measured", "result", "how"), rows)


def proofs() -> str:
    """What can be proven against a validator, and by which signed messages."""
    kinds: dict[str, list[str]] = {}
    for kind, judge in KINDS.items():
        kinds.setdefault((judge.__doc__ or "").splitlines()[0], []).append(f"`{kind}`")
    rows = [(", ".join(names), signed) for signed, names in kinds.items()]
    return table(("kind", "what the validator signed"), rows)


def keys() -> str:
    """The dashboard's keys; those that do the same share a row."""
    rows: dict[str, list[str]] = {}
    for key, entry in KEYS.items():
        rows.setdefault(entry.help, []).append("space" if key == " " else key)
    return table(
        ("key", "what it does"), [(" ".join(f"`{k}`" for k in ks), h) for h, ks in rows.items()]
    )


def live_faults() -> str:
    """What can be done to a validator from the dashboard's menus."""
    rows = [(f"`f` `{p.key}`", p.label) for p in LIVE_FAULTS]
    rows += [(f"`b` `{p.key}`", p.label) for p in LIVE_BEHAVIOURS]
    return table(("keys", "what happens to the selected validator"), rows)


GIVEN = {
    "id": "its node's name",
    "party": "its name on the ledger",
    "chain": "the genesis hash",
    "committee": "who validates, as far as its own node knows",
    "validators": "who validates",
    "signer": "its own key",
    "keys": "its own keys, after rotations too",
    "draws": "random numbers of its own, so that it doesn't change anybody else's",
    "options": "its settings in the scenario",
    "tactics": "its settings in the scenario",
    "parameters": "the settings of the protocol, the same for all",
    "purse": "what its party had in genesis, and the accounts of others that hold the same",
    "protocol": "what the protocol declares: its messages, and who leads",
    "proposer": "who proposed the last block, in protocols where the next leader depends on it",
    "accessories": "the keys of the other members of its coalition (`collude`); else none",
}
"""What an attacker is given: a field that has no line here may be more than it should have."""


def given(attacker: type[msgspec.Struct]) -> str:
    """Everything that a behaviour is given."""
    rows = [(f"`{name}`", GIVEN[name]) for name in attacker.__struct_fields__]
    return table(("it is given", "which is"), rows)


def disk_files() -> str:
    """The files of a validator's disk."""
    rows = [
        (f"`{durable.SUPERBLOCK}`", "whose disk it is, and how far each file is durable", "yes")
    ]
    for area, format_ in durable.FORMATS.items():
        rows.append((f"`{area}`", format_.holds, "yes" if format_.binds else "no: fetched again"))
    return table(("file", "what is in it", "is its loss amnesia?"), rows)


def disk_example() -> str:
    """A small vote log, byte by byte."""
    data = example_log()
    header, record = wal.ends(data)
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
    """The bytes that the page about disks shows."""
    id_ = wal.FileId("v0", "log")
    return wal.new_file(id_) + wal.frame(id_.key, 1, encode(HaltedRecord("another state")))


def first_sentence(module: str) -> str:
    """The first line of a module's docstring, without the ``name`` that it may begin with."""
    line = (sys.modules[module].__doc__ or "").strip().splitlines()[0]
    line = re.sub(r"^``[\w-]+``: ", "", line)
    return re.sub("``", "`", line[0].upper() + line[1:])


def described(name: str) -> str:
    """The settings of one table of a scenario file, as ``chainsim schema`` explains them."""
    return table(("setting", "default", "meaning"), settings.of_table(name))


def table(heading: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """A Markdown table."""
    heading = tuple(heading)
    lines = [heading, ("---",) * len(heading), *rows]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


GENERATED: dict[str, Callable[[], str]] = {
    "commands": commands,
    "headlines": headlines,
    "keys": keys,
    "live_faults": live_faults,
    "scenarios": shipped,
    "expected-in-vain": expected_in_vain,
    "metrics": lambda: table(
        ("metric", "meaning"), [(f"`{n}`", metric.meaning) for n, metric in METRICS.items()]
    ),
    "declaration": lambda: table(
        ("field", "what it says"),
        [(f"`{name}`", text) for name, text in descriptions(Declaration).items()],
    ),
    "settings-network": lambda: described("network"),
    "settings-cpu": lambda: described("cpu"),
    "settings-disk": lambda: described("disk"),
    "settings-measured": lambda: table(
        ("command", "median finality", "longest", "view changes", "blocks"), settings.measured()
    ),
    "protocols": lambda: table(*consensus.compared()),
    "faults": lambda: rooms(FAULTS, "fault"),
    "transactions": transactions,
    "workloads": lambda: rooms(WORKLOADS, "workload"),
    "behaviours": lambda: rooms({**BEHAVIOURS, "twins": Twins}, "behaviour"),
    "fault-examples": faults.examples,
    "fault-usage": faults.usage,
    "given-to-validators": lambda: given(Attacker),
    "given-to-clients": lambda: given(ClientAttacker),
    "disk-files": disk_files,
    "disk-example": disk_example,
    "planted-bugs": lambda: planted_bugs(bugs()),
    "further-bugs": lambda: planted_bugs(bug_table(ROOT / FURTHER)),
    "qbft-bugs": lambda: planted_bugs(bug_table(ROOT / "tests/measured/qbft.json")),
    "bench-rows": bench_rows,
    "harness-goals": harness_goals,
    "properties": properties,
    "property-shares": property_shares,
    "proofs": proofs,
    "attacks": lambda: table(
        ("behaviour", "rules that stop it", "protocol without the defence", "then breaks"),
        liars.attacks(),
    ),
    "proven-liars": lambda: table(("behaviour", "proven against it"), liars.proven()),
    "hostile-scenarios": lambda: table(
        ("scenario", "behaviours", "expects", "proven guilty"), liars.hostile_scenarios()
    ),
}
"""By the name in the page's marker."""

"""The fields of a run's files, of ``show`` and of exports, for docs/fields/run-folder.md."""

import json

import msgspec

from chainsim.chain.browse.gains import Gain
from chainsim.chain.browse.programme import Programme, Token
from chainsim.chain.browse.programme_history import CapPeak, ValuePeak
from chainsim.chain.browse.statement_values import DealLine, Statement
from chainsim.chain.browse.token_values import TokenValue
from chainsim.chain.browse.trades import SettledTrade, TradedPrices
from chainsim.chain.browse.values import Account, Contract, ShownEntry
from chainsim.chain.export import goaml_settings
from chainsim.chain.proofs.checking import SignedFact
from chainsim.chain.proofs.facts import Fact
from chainsim.chain.token_days import TokenDay
from chainsim.chain.verdict import Verification
from chainsim.checks.base import Stall
from chainsim.report.comparison.compared_money import Effect
from chainsim.results.history.evidence import EvidenceFile
from chainsim.results.tables.log_table import LogLine
from chainsim.results.values import checks, fork, nodes, work
from chainsim.results.values.changes import Cause, Changes
from chainsim.results.values.load_stages import BacklogSpell, ServedStage
from chainsim.results.values.money.market import Queues, Settlement
from chainsim.results.values.money.obligations import Obligations, ValueDate
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.reserves import Backing
from chainsim.results.values.service.periods import Absence, Service
from chainsim.results.values.steady_load import ServedLoad
from chainsim.results.values.summary import RunSummary
from chainsim.trace import records
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.outcomes.custody import Custody
from scenarios.syntax.descriptions import as_text, descriptions
from tests.docs.fields import OLDER_RELEASES, meaning, output_section, table, table_with_notes

SUMMARY = {
    "The summary": RunSummary,
    "outcome": Outcome,
    "transactions": work.Transactions,
    "checks": checks.CheckLine,
    "expectations": checks.ExpectationLine,
    "first_violation": checks.FirstViolation,
    "stall": Stall,
    "nodes": nodes.NodeLine,
    "watchers": nodes.WatcherLine,
    "faults": nodes.FaultLine,
    "faults.censored": nodes.Censored,
    "load": work.Load,
    "load.steady": ServedLoad,
    "load.steady.stages": ServedStage,
    "load.steady.spells": BacklogSpell,
    "service": Service,
    "service.clients.absences": Absence,
    "settlement": Settlement,
    "settlement.obligations": Obligations,
    "settlement.value_date": ValueDate,
    "settlement.queues": Queues,
    "settlements": Settlements,
    "beside.changes": Changes,
    "A cause": Cause,
    "fork": fork.Fork,
    "fork.branches": fork.Branch,
    "fork.differences": fork.Differences,
}
"""The structs in ``summary.json``, by their path."""
SHOW = {
    "A transaction in a list": ShownEntry,
    "An account": Account,
    "statements": Statement,
    "deals": DealLine,
    "A contract": Contract,
    "The programme": Programme,
    "cap_peak": CapPeak,
    "value_peak": ValuePeak,
    "gains": Gain,
    "tokens": Token,
    "value": TokenValue,
    "traded": TradedPrices,
    "last": SettledTrade,
    "backing": Backing,
    "limits": HolderLimit,
    "custody": Custody,
}
VERIFY = {"A proof": SignedFact, "fact": Fact, "An evidence file": EvidenceFile}


def older_summaries() -> str:
    """The fields of ``summary.json`` that older releases wrote differently, the latest first."""
    rows = []
    for path, cls in SUMMARY.items():
        prefix = "" if cls is RunSummary else f"{path}."
        for field in msgspec.structs.fields(cls):
            if note := OLDER_RELEASES.search(meaning(cls, field.name)):
                rows.append((note[1], f"`{prefix}{field.encode_name}`", note[2]))
    rows.sort(key=lambda row: tuple(map(int, row[0].split("."))), reverse=True)
    return table(("up to release", "the field", "is"), rows)


def trace_records() -> str:
    """Each kind of record, with its fields and whether the digest covers it."""
    rows = []
    for kind in (*records.MILESTONES, *records.NOTES, records.MessageMoved):
        assert kind.__doc__, f"{kind.__name__} needs a docstring"
        remarks = (f"`{name}`: {text}" for name, text in descriptions(kind).items())
        text = " ".join([as_text(kind.__doc__), *remarks])
        is_hashed = "yes" if kind in records.MILESTONES else "no"
        own = kind.__struct_fields__[len(records.Record.__struct_fields__) :]
        fields = ", ".join(f"`{name}`" for name in own)
        rows.append((f"`{kind.__struct_config__.tag}`", fields, is_hashed, text))
    return table_with_notes(("record", "own fields", "in the digest", "meaning"), rows)


def verify() -> str:
    """The verdict on a chain, whose JSON also has some of its properties, then the other files."""
    rows = []
    for name in Verification().as_json():
        member = getattr(Verification, name)
        text = member.__doc__ if isinstance(member, property) else meaning(Verification, name)
        assert text, f"Verification.{name} needs a docstring"
        rows.append((f"`{name}`", as_text(text)))
    others = "".join(output_section(f"### {path}", cls) for path, cls in VERIFY.items())
    return f"\n### A chain\n\n{table(('field', 'meaning'), rows)}{others}"


def compare() -> str:
    return output_section("### effect", Effect)


def log() -> str:
    return output_section("## Replayed logs", LogLine)


def programme_history() -> str:
    rows = [(f"`{name}`", meaning(TokenDay, name)) for name in TokenDay._fields]
    return f"\n{as_text(TokenDay.__doc__)}\n\n{table(('column', 'meaning'), rows)}"


def goaml() -> str:
    settings, codes = goaml_settings.Settings, goaml_settings.Codes
    rows = [(f"`{name}`", "", meaning(settings, name)) for name in settings.__struct_fields__]
    for field in msgspec.structs.fields(codes):
        default = f"`{json.dumps(field.default)}`"
        rows.append((f"`codes.{field.name}`", default, meaning(codes, field.name)))
    return table(("setting", "default", "meaning"), rows)

"""Each setting is declared once and completely: described, passed on, and read by some code."""

import ast
from functools import cache
from typing import Annotated, Any

import msgspec
import pytest
from msgspec.structs import asdict, fields, replace

from chainsim.runs.assembly.settings import parameters, world_settings
from consensus.parameters import FIXED, OPTIONAL, Limits, Parameters, QbftOptions
from nodes.chain_spec import Clients
from scenarios import loader
from scenarios.schema import (
    Consensus,
    ConsensusLimits,
    Cpu,
    Disk,
    Network,
    OwnCpu,
    OwnDisk,
    Validator,
)
from scenarios.syntax.conversion import Converter
from scenarios.syntax.descriptions import descriptions
from scenarios.syntax.toml_writer import to_document
from scenarios.tables.qbft_spec import Qbft
from scenarios.tables.settings import settable, settings_of, with_settings
from scenarios.tables.table import Table
from tests.sources import SOURCES

DECLARED = (Parameters, QbftOptions, Limits, Network, Cpu, Disk, Clients)
ALWAYS_WRITTEN = {
    Consensus: "protocol block_max_txs block_interval checkpoint_interval window request_timeout "
    "view_change_timeout status_interval signatures",
    Qbft: "early_round_change remember_round strict_block_interval adaptive_timeout flow_control "
    "gossip",
    ConsensusLimits: "",
    Network: "latency jitter loss duplicate reorder bandwidth",
    Cpu: "sign verify execute",
    Disk: "fsync rewrite_after",
    Clients: "replies payload_bytes reply_payload_bytes",
}
"""What release 0.3.0 writes of each table's defaults. Its sweep journals hash that text."""


@cache
def attributes_read(source: str) -> frozenset[str]:
    nodes = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Attribute))
    return frozenset(node.attr for node in nodes if isinstance(node.ctx, ast.Load))


def is_read(name: str, sources: list[str]) -> bool:
    """Whether any source reads the attribute. Parsing is slow, so the text is searched first."""
    return any(f".{name}" in source and name in attributes_read(source) for source in sources)


@pytest.mark.parametrize("table", [*ALWAYS_WRITTEN, OwnCpu, OwnDisk, Validator])
def test_every_setting_has_a_description(table: Any) -> None:
    assert not set(table.__struct_fields__) - set(descriptions(table))


@pytest.mark.slow
@pytest.mark.parametrize("settings", DECLARED)
def test_every_setting_is_read_by_some_code(settings: Any) -> None:
    sources = [path.read_text("utf-8") for path in SOURCES]
    assert [name for name in settings.__struct_fields__ if not is_read(name, sources)] == []


@pytest.mark.parametrize("table", ALWAYS_WRITTEN)
def test_new_setting_is_left_out_of_resolved_scenarios_unless_given(table: Any) -> None:
    """If this fails, give the setting the default None, or mark it ``OPTIONAL``."""
    assert list(to_document(table())) == ALWAYS_WRITTEN[table].split()


def test_every_consensus_setting_of_a_scenario_reaches_the_parameters() -> None:
    def marked(table: Any, settings: type) -> Any:
        return replace(table, **{name: it.name for name, it in settable(settings).items()})

    consensus = replace(marked(Consensus(), Parameters), qbft=marked(Qbft(), QbftOptions))
    consensus = replace(consensus, limits=marked(ConsensusLimits(), Limits))
    got = parameters(replace(loader.load("quick"), consensus=consensus))
    values = asdict(got) | asdict(got.qbft) | asdict(got.limits)
    unset = {name for name, value in values.items() if value != name}
    assert unset == {"clock_drift_us", "qbft", "limits"}


def test_empty_consensus_table_gives_the_default_parameters() -> None:
    assert settings_of(Parameters, Consensus()) == Parameters()
    assert settings_of(QbftOptions, Qbft()) == QbftOptions()


def test_per_validator_hardware_settings_apply_only_to_that_validator() -> None:
    cpu, disk = (own(**{it.name: -1 for it in fields(own)}) for own in (OwnCpu, OwnDisk))
    links = {it.name for it in fields(Validator)} - {"id", "name", "role", "city", "owner"}
    links -= {"cpu", "disk", "standby"}
    node = Validator(id="a", cpu=cpu, disk=disk, **dict.fromkeys(links, -1))
    scenario = replace(loader.load("quick"), validators=(node, Validator(id="b")))
    own, usual = map(world_settings(scenario).machine, "ab")
    assert own.cpu == replace(scenario.cpu, **asdict(cpu))
    assert own.disk == replace(scenario.disk, **asdict(disk))
    assert own.network == replace(scenario.network, **dict.fromkeys(links, -1))
    assert (usual.cpu, usual.disk, usual.network) == (scenario.cpu, scenario.disk, scenario.network)


class Sample(msgspec.Struct, frozen=True, kw_only=True):
    pause_us: Annotated[int, OPTIONAL] = 5
    skip_ppm: int | None = None
    tries: Annotated[int, msgspec.Meta(ge=1), OPTIONAL] = 3
    secret: Annotated[int, FIXED] = 7


@with_settings(Sample)
class SampleTable(Table, frozen=True, kw_only=True):
    pass


def test_generated_settings_table_parses_units_and_rejects_invalid_or_hidden_fields() -> None:
    converter = Converter({})
    table = converter.struct(SampleTable, {"pause": "2ms", "skip": "1%", "tries": 0, "secret": 1})
    assert sorted(error.path for error in converter.errors) == ["secret", "tries"]
    assert settings_of(Sample, table) == Sample(pause_us=2000, skip_ppm=10_000)
    assert to_document(SampleTable()) == {}

"""Code above ``consensus`` learns how a protocol behaves from its declaration alone."""

import re

import pytest
from msgspec.structs import replace

from chainsim.runs.build import build
from consensus.conduct import Conduct, configured_conduct
from consensus.parameters import Parameters
from consensus.qbft.replica import Replica
from scenarios.derived_facts import conduct
from scenarios.loader import load
from tests.sources import ROOT, SOURCES

QBFT_OPTIONS = re.compile(r"(?<=[\w)])(?<!consensus)(?<!settings)\.qbft\b")
"""Reads of ``Parameters.qbft``, but not of the scenario's table ``[consensus.qbft]``."""


@pytest.mark.slow
def test_no_code_above_consensus_reads_qbft_options() -> None:
    paths = (*SOURCES, *(ROOT / "chainsim").rglob("*.html"))
    above = [path for path in paths if ROOT / "consensus" not in path.parents]
    found = [path for path in above if QBFT_OPTIONS.search(path.read_text("utf-8"))]
    assert found == [], "ask the Declaration for its conduct"


def test_default_settings_give_the_default_protocol_behaviour() -> None:
    assert configured_conduct(Parameters()) == Conduct()


class Relaying(Replica):
    DECLARATION = replace(Replica.DECLARATION, conduct=lambda _: Conduct(relays=True))


def test_behaviour_that_a_protocol_declares_reaches_validation_and_checks() -> None:
    scenario = load("quick", [f"consensus.protocol={__name__}:Relaying"])
    assert conduct(scenario) == build(scenario).context.conduct == Conduct(relays=True)


@pytest.mark.parametrize(
    ("paces", "empty_us", "idle_us", "delay_us"),
    [
        (True, 55, 0, 10),
        (True, 55, 20, 20),
        (True, 55, 21, 30),
        (True, 55, 51, 55),
        (True, 5, 21, 10),
        (True, 0, 21, 10),
        (True, None, 21, 10),
        (False, 55, 21, 10),
    ],
)
def test_block_waits_for_a_multiple_of_the_interval_only_with_pacing_and_empty_blocks(
    paces: bool, empty_us: int | None, idle_us: int, delay_us: int
) -> None:
    paced = Conduct(paces_full_blocks=paces, empty_block_us=empty_us)
    assert paced.block_delay_us(10, idle_us) == delay_us

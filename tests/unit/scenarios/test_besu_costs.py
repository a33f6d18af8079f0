"""The preset ``besu``: its cost of a transaction, and the keys of Besu's genesis file."""

from pathlib import Path

import pytest

from scenarios.errors import ScenarioErrors
from scenarios.loader import load

BESU = "consensus.protocol=besu"
VALIDATION = Path(__file__).parents[3] / "docs/examples/validation"


@pytest.mark.parametrize(
    ("overrides", "execute_us"),
    [
        ((BESU,), 415),
        (("consensus.besu.blockperiodseconds=2", BESU, "cpu.sign=1ms"), 415),
        ((BESU, "cpu.execute=20us"), 20),
        (("consensus.protocol=qbft",), 20),
    ],
)
def test_the_preset_has_the_fitted_cost_unless_one_is_stated(overrides, execute_us) -> None:
    assert load("sandbox", overrides).cpu.execute == execute_us


@pytest.mark.parametrize("name", ["besu-caliper", "besu-wiki-fitted"])
def test_the_presets_cost_is_the_one_that_the_manual_validates(name: str) -> None:
    validated = load(str(VALIDATION / f"{name}.toml"))
    assert validated.cpu.execute == load("sandbox", [BESU]).cpu.execute


def test_keys_that_the_model_lacks_change_nothing() -> None:
    section = (
        'blockreward = "5000000000000000000", miningBeneficiary = "0xfe3b", startblock = 0, '
        'validatorcontractaddress = "0x8888", pertxgaslimit = "0x1000000", '
        "gossipedhistorylimit = 1000, messageQueueLimit = 1000, duplicatemessagelimit = 100, "
        "futuremessageslimit = 1000, futuremessagesmaxdistance = 10"
    )
    assert load("sandbox", [BESU, f"consensus.besu={{{section}}}"]) == load("sandbox", [BESU])


@pytest.mark.parametrize(
    ("section", "interval_us"),
    [
        ("blockPeriodSeconds = 2", 2_000_000),
        ("blockperiodseconds = 2, xblockperiodmilliseconds = 500", 500_000),
        ("blockperiodseconds = 2, xblockperiodmilliseconds = 0", 2_000_000),
    ],
)
def test_the_block_period_is_read_as_besu_reads_it(section: str, interval_us: int) -> None:
    scenario = load("sandbox", [BESU, f"consensus.besu={{{section}}}"])
    assert scenario.consensus.block_interval == interval_us


def test_a_misspelt_key_is_refused() -> None:
    with pytest.raises(ScenarioErrors, match="blockperiodseconds"):
        load("sandbox", [BESU, "consensus.besu.blockperiodsecond=2"])

"""The fault budget: only a control run may have over f Byzantine validators or wrong clocks."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from chainsim.cli.group import cli
from chainsim.runs.build import build
from chainsim.support.exit_codes import ExitCode
from scenarios.loader import ScenarioErrors, load_text
from scenarios.loading.cross_field_rules.fault_budget import clocks_apart, hostile_count

BASE = """
schema = 6
name = "budget"
duration = "10s"
validators = {n}
[consensus]
signatures = "fast"
[genesis]
include = "cash"
"""


def text(*faults: str, n: int = 4, more: str = "") -> str:
    tables = "".join(f"\n[[faults]]\n{fault}\n" for fault in faults)
    return BASE.format(n=n) + tables + more


CENSOR = 'kind = "byzantine"\nbehaviour = "censor"\nnode = "v0"\n'
BYZANTINE = 'kind = "byzantine"\nbehaviour = "silent"\n'
AMNESIA = 'kind = "crash"\nmode = "amnesia"\nat = "1s"\n'
LYING_DISK = 'kind = "lost-fsync"\nat = "1s"\n'
ROT = 'kind = "bit-rot"\nat = "1s"\n'


@pytest.mark.parametrize(
    ("faults", "n", "count"),
    [
        ((BYZANTINE + 'node = "v0"',), 4, 1),
        ((BYZANTINE + 'node = "v0"', AMNESIA + 'node = "v0"', LYING_DISK + 'node = "v0"'), 4, 1),
        ((BYZANTINE + 'node = "v0"', AMNESIA + 'node = "v1"'), 4, 2),
        ((BYZANTINE + 'nodes = ["v0", "v1"]',), 4, 2),
        ((BYZANTINE + 'node = "random:f"',), 7, 2),
        ((BYZANTINE + 'node = "random:2"', LYING_DISK + 'node = "v1"'), 7, 3),
        ((BYZANTINE + 'node = "primary"', ROT + 'node = "v3"'), 4, 2),
        ((BYZANTINE + 'node = "role:other"',), 4, 4),
        ((BYZANTINE + 'node = "random:1"\nat = "0s"\nevery = "3s"\nfor = "1s"',), 7, 4),
        ((ROT + 'node = "v0"\narea = "blocks"', 'kind = "crash"\nnode = "v1"\nat = "1s"'), 4, 0),
    ],
)
def test_more_than_f_byzantine_validators_are_refused_outside_control_runs(
    faults: tuple[str, ...], n: int, count: int
) -> None:
    control = load_text(text(*faults, n=n, more='[expect]\nsafety = "violated"\n'))
    assert hostile_count(control)[0] == count
    if count <= (n - 1) // 3:
        load_text(text(*faults, n=n))
        return
    load_text(text(*faults, n=n, more='[expect]\nsafety = "ignore"\n'))
    with pytest.raises(ScenarioErrors) as caught:
        load_text(text(*faults, n=n))
    (error,) = caught.value.errors
    assert error.path == f"faults[{len(faults) - 1}]"
    assert f"{count} validators may be Byzantine" in error.message
    assert f"but {n} validators tolerate {(n - 1) // 3}" in error.message
    assert 'expect.safety = "violated"' in error.message


def test_only_validators_can_be_byzantine() -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load_text(text(BYZANTINE + 'node = "dealer-a"'))
    assert [str(e.path) for e in caught.value.errors] == ["faults[0].node"]
    assert "not a validator" in caught.value.errors[0].message


@pytest.mark.parametrize(
    ("fault", "says"),
    [
        (BYZANTINE.replace("silent", "silnt") + 'node = "v0"', 'unknown behaviour "silnt"'),
        (BYZANTINE + 'node = "v0"\ngroups = [["v1"]]', "two groups"),
        (BYZANTINE + 'node = "v0"\nreceivers = ["v9"]', 'unknown validator "v9"'),
        (BYZANTINE + 'node = "v0"\ntypes = ["vote"]', 'no message has the type "vote"'),
        (CENSOR + 'clients = ["dealer-x"]', 'unknown party "dealer-x"; known: dealer-a, dealer-'),
        (CENSOR + 'transactions = ["BIDS"]', 'unknown transaction "BIDS"; did you mean "BID"?'),
        (CENSOR.replace("censor", "collude"), "collude needs at least two validators"),
        (
            CENSOR.replace("censor", "delay-proposals") + 'delay = "0s"',
            "`delay` must be above zero",
        ),
        ('kind = "mangle"\nat = "1s"\ndrop = true\ndelay = "1s"', "one of the fields drop"),
        ('kind = "mangle"\nat = "1s"\ntype = "prepar"\ndrop = true', 'the type "prepar"'),
        ('kind = "mangle"\nat = "1s"\ntype = "prepare"\ncorrupt = "batch"', 'no field "batch"'),
        ('kind = "mangle"\nat = "1s"\nduplicate = 9', "1 to 8 copies"),
        ('kind = "late-start"\nat = "1s"\nfor = "1s"\nnode = "v0"', "only `at` or `when`"),
        ('kind = "crash"\nat = "1s"\nrejoins = true\nnode = "v0"', "`mode` to be amnesia"),
    ],
)
def test_invalid_fault_options_are_reported(fault: str, says: str) -> None:
    with pytest.raises(ScenarioErrors) as caught:
        load_text(text(fault))
    assert any(says in error.message for error in caught.value.errors), caught.value.errors


@pytest.mark.slow
def test_honest_set_excludes_validators_that_become_byzantine() -> None:
    def honest(*faults: str, n: int = 4) -> list[str]:
        simulation = build(load_text(text(*faults, n=n)))
        simulation.world.run(1_000_000)
        return sorted(simulation.context.honest)

    assert honest(BYZANTINE + 'node = "v2"') == ["v0", "v1", "v3"]
    assert honest(BYZANTINE + 'node = "primary"') == ["v1", "v2", "v3"]
    assert len(honest(BYZANTINE + 'node = "random:f"', n=7)) == 5
    assert honest(LYING_DISK + 'node = "v1"') == ["v0", "v2", "v3"]
    assert len(honest(BYZANTINE + 'node = "v2"\nat = "1001ms"')) == 4
    assert honest(BYZANTINE + 'node = "primary"\nat = "1s"') == ["v1", "v2", "v3"]
    never = BYZANTINE + 'node = "primary"\nwhen = { event = "prepared", sequence = 999 }'
    assert len(honest(never)) == 4


def removal(who: str) -> str:
    return f'kind = "remove-validator"\nnode = "{who}"\nat = "2s"'


TWO_BYZANTINE = (BYZANTINE + 'node = "v1"', BYZANTINE + 'node = "v2"')


def test_fault_budget_applies_to_every_planned_committee() -> None:
    """Seven validators tolerate two Byzantine ones; six tolerate only one."""
    load_text(text(*TWO_BYZANTINE, n=7))
    load_text(text(*TWO_BYZANTINE, removal("v2"), n=7))
    with pytest.raises(ScenarioErrors) as caught:
        load_text(text(*TWO_BYZANTINE, removal("v0"), n=7))
    (error,) = caught.value.errors
    assert error.path == "faults[1]"
    assert "2 validators may be Byzantine" in error.message
    assert "the 6 validators that remain after faults[2] tolerate 1" in error.message
    load_text(text(*TWO_BYZANTINE, removal("v0"), n=7, more='[expect]\nsafety = "violated"\n'))


def test_clock_beyond_the_drift_bound_counts_against_the_fault_budget() -> None:
    far, near = 'kind = "skew"\nby = "501ms"\n', 'kind = "skew"\nby = "500ms"\n'
    load_text(text(near + 'nodes = ["v0", "v1", "v2", "v3"]', far + 'node = "v0"'))
    with pytest.raises(ScenarioErrors, match="2 validators may be Byzantine"):
        load_text(text(BYZANTINE + 'node = "v0"', far + 'node = "v1"'))
    load_text(text(far + 'nodes = ["dealer-a", "dealer-b"]'))  # clients are no validators


@pytest.mark.parametrize("command", ["validate", "run"])
def test_exceeded_fault_budget_is_a_cli_usage_error(command: str, tmp_path: Path) -> None:
    file = tmp_path / "many.toml"
    file.write_text(text(BYZANTINE + 'nodes = ["v0", "v1"]'), encoding="utf-8")
    result = CliRunner().invoke(cli, [command, str(file)])
    assert result.exit_code == ExitCode.USAGE
    assert 'set expect.safety = "violated"' in result.output
    assert "Traceback" not in result.output


CLOCKS = """
schema = 6
name = "clocks"
duration = "20s"
validators = 4
[expect]
safety = "ignore"
liveness = "ignore"
"""


def skew(nodes: str, by: str, more: str = "") -> str:
    return f'[[faults]]\nkind = "skew"\nnodes = [{nodes}]\nby = "{by}"\n{more}'


@pytest.mark.parametrize(
    ("faults", "apart"),
    [
        (skew('"v0", "v1", "v2", "v3"', "-1s"), ()),
        (skew('"v1"', "-1s"), ("v1",)),
        (skew('"v1", "v2", "v3"', "-1s"), ("v0",)),  # the only one that is right
        (skew('"v1"', "400ms"), ()),
        (skew('"v1"', "300ms") + skew('"v1"', "300ms"), ("v1",)),  # errors add up
        (
            skew('"v1"', "300ms", 'at = "1s"\nfor = "2s"\n') + skew('"v1"', "300ms", 'at = "5s"\n'),
            (),
        ),
        (skew('"v1"', "2s") + skew('"v1"', "-2s"), ()),
        ('[[faults]]\nkind = "drift"\nnode = "v2"\nrate = 1.02\n', ()),  # 400 ms in 20 s
        ('[[faults]]\nkind = "drift"\nnode = "v2"\nrate = 1.03\n', ("v2",)),
        ('[[faults]]\nkind = "drift"\nnodes = ["v0", "v1", "v2", "v3"]\nrate = 1.5\n', ()),
    ],
)
def test_clock_beyond_the_drift_bound_from_the_majority_counts_as_byzantine(
    faults: str, apart: tuple[str, ...]
) -> None:
    scenario = load_text(CLOCKS + faults)
    assert clocks_apart(scenario) == apart
    assert build(scenario).context.honest == {"v0", "v1", "v2", "v3"} - set(apart)


def test_fault_budget_error_names_the_clock_fault_that_exceeds_it() -> None:
    text = CLOCKS.replace('safety = "ignore"', 'safety = "holds"') + skew('"v0"', "1ms")
    load_text(text + skew('"v0", "v1", "v2", "v3"', "-9s"))
    with pytest.raises(ScenarioErrors, match=r"faults\[1\]: 2 validators may be Byzantine"):
        load_text(text + skew('"v2", "v3"', "-9s"))

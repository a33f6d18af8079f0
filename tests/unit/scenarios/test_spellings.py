"""Settings, limits, amounts and latencies are read, and quoted, however they are spelled."""

from contextlib import suppress

import pytest

from chainsim.support.wall_clock import all_threads_cpu_s
from scenarios.loader import ScenarioErrors
from scenarios.loading.converting.limits import read_limit
from scenarios.places.cities import matrix_names
from scenarios.syntax.overrides import parse_setting
from tests.options import load, load_text

PLAIN = """
schema = 6
name = "plain"
validators = 4
duration = "60s"
workload = [{ kind = "transfers", rate = "1/s", stop = "5s" }]
"""
MARKET = 'schema = 6\nname = "m"\nextends = "programme"\nreplace = ["workload", "expect"]\n'
SPELLINGS = ["{}={}", "{} = {}", " {}={} ", "{}\t=\t{}", '"{}"={}', "'{}' = {}", ".{}={}"]


def refusal(text: str, *settings: str) -> str:
    with pytest.raises(ScenarioErrors) as raised:
        load_text(text, overrides=settings)
    return "\n".join(map(str, raised.value.errors))


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_fault_does_not_lengthen_a_set_duration(spelling: str) -> None:
    settings = ["--fault=crash node=v1 at=15s for=30s", spelling.format("duration", "20s")]
    assert load_text(PLAIN, overrides=settings).duration == 20_000_000


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_error_in_a_setting_names_no_line_of_the_file(spelling: str) -> None:
    assert "(line" not in refusal(PLAIN, spelling.format("duration", "soon"))


@pytest.mark.parametrize("path", [" faults[0].at ", '"faults"[0].at'])
def test_setting_changes_a_fault_that_is_written_as_a_line(path: str) -> None:
    scenario = load_text(PLAIN + 'faults = ["crash node=v1"]', overrides=[f"{path}=3s"])
    assert scenario.faults[0].at == 3_000_000


def test_setting_keeps_needed_quotes_and_later_equals_signs() -> None:
    setting = parse_setting('"owners"."A Group" = { a = 1 }')
    assert (setting.field, setting.value) == ('owners."A Group"', "{ a = 1 }")


@pytest.mark.parametrize("op", ["<=", ">=", "<", ">", "==", "!="])
@pytest.mark.parametrize("gap", ["", "  ", " \t", "\n"])
def test_spaces_around_the_parts_of_a_limit_are_ignored(op: str, gap: str) -> None:
    text = gap.join(["", "time down", op, "1m 3s", ""])
    assert read_limit(text) == {"name": "time_down", "op": op, "value": "1m 3s"}


@pytest.mark.slow
@pytest.mark.parametrize("filler", [" ", "\t", "a", "1", "<", "1 ", ",000"])
@pytest.mark.parametrize(
    "shape",
    ["#uptime", "up#time", "a#b<1", "uptime>#", "time down<1#x", "uptime>1#%", "height<1#\nx"],
)
def test_long_limit_is_read_in_linear_time(shape: str, filler: str) -> None:
    text = shape.replace("#", filler * 50_000)
    start = all_threads_cpu_s()
    with suppress(ScenarioErrors):
        load("quick", [f"--limit={text}"])
    assert all_threads_cpu_s() - start < 2


@pytest.mark.slow
@pytest.mark.parametrize("field", ["denomination", "rules.max_balance", "rules.supply_limit"])
@pytest.mark.parametrize("amount", ["50 tonnes WHEAT", "500 kg WHEAT", "USD 5 million", "5 USD"])
def test_amount_of_another_asset_is_quoted_as_written(field: str, amount: str) -> None:
    series = f'steps = []\ngenesis.series = [{{ id = "GOLD", {field} = "{amount}" }}]'
    assert f'in GOLD, got "{amount}"' in refusal(MARKET + series)


@pytest.mark.slow
@pytest.mark.parametrize("amount", ["-5 million USD", "USD 1,000.12345"])
@pytest.mark.parametrize(
    "line",
    [
        'genesis.series = [{ id = "GOLD", denomination = "#" }]',
        'genesis.policies.ncb_limit = "#"',
        'expect.metric = ["time down <= #"]',
        'expect = { beside = "undisturbed", metric = ["value_failed_or_late <= #"] }',
        'steps = [{ at = "10:00", pay = "#", from = "exchange-a", to = "exchange-b" }]',
    ],
)
def test_invalid_amount_is_quoted_as_written(line: str, amount: str) -> None:
    assert f'got "{amount}"' in refusal(MARKET + line.replace("#", amount))


@pytest.mark.parametrize(
    "text", ["5mss", "-5ms", "+5ms", ".5s", "1,5ms", "1.2.3ms", "5 m s", "10-20ms", "ms20", "5%"]
)
def test_malformed_latency_is_reported_as_a_duration(text: str) -> None:
    in_file = refusal(f'{PLAIN}network.latency = "{text}"')
    for message in (in_file, refusal(PLAIN, f"network.latency={text}")):
        assert "expected a duration" in message
        assert "matrix" not in message


@pytest.mark.parametrize("text", [" 5ms", "5  ms", "4ms 1000us"])
def test_latency_takes_any_spelling_of_a_duration(text: str) -> None:
    expected = load_text(PLAIN, overrides=["network.latency=5ms"])
    assert load_text(f'{PLAIN}network.latency = "{text}"') == expected


def test_no_shipped_matrix_is_named_like_a_duration() -> None:
    assert not any(map(str.isdecimal, "".join(matrix_names())))

"""No input makes decoding or ``handle`` raise, or a table exceed its limit (rule 32)."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from consensus.encoding import encode
from tests.cases import sized
from tests.fuzz.corpus import program
from tests.fuzz.program import ACTS, STEPS, play, read
from tests.reach import must_reach, reached
from tests.unit.pbft.captured import MESSAGES

FOUND: dict[str, bytes] = {
    "a stable state whose committee is empty": bytes.fromhex(
        "7ecb840b01d165f54fdf357c0583d2b5fe7eb13b50c9bacdabaa70f72e"
    ),
    "a piece of a state whose path has invalid digits": bytes.fromhex(
        "6ea728355c2ecc6ea74830e91a90b53af5adfd2659eb583c2c5655a757828f50809d9ac6d3e5fdb14c"
    ),
    "a view that fits into 64 bits, but the next one doesn't": bytes.fromhex(
        "20e284a965a33544f5e1ebe124496179bcbef966913fe32f228a18bdb26c27c040c01e45f70b"
    ),
}
"""Regression inputs that once raised, by cause. They stay valid only while new steps and options
are appended, never inserted."""


@pytest.mark.parametrize("what", FOUND)
def test_rule_32_fuzzer_regression_inputs_do_not_raise(what: str) -> None:
    play(FOUND[what])


@pytest.mark.slow
@settings(max_examples=sized(50, 150))
@given(st.binary(max_size=600))
@example(b"")
def test_rule_32_handle_never_raises_on_random_programs(data: bytes) -> None:
    play(data)


@pytest.mark.slow
def test_rule_32_corpus_programs_reach_view_changes_and_checkpoints_without_raising() -> None:
    machines = [play(program(number)) for number in range(80)]
    cores = [machine.core for machine in machines]
    assert any(core.view > 0 for core in cores)
    assert any(core.executed > 0 for core in cores)
    assert any(core.stable > 0 for core in cores)
    assert any(core.slots for core in cores)
    assert len({act for number in range(80) for act in program(number)[:STEPS]}) > len(ACTS)


@pytest.mark.slow
@settings(max_examples=sized(200, 500))
@given(st.binary(max_size=300))
def test_rule_32_any_bytes_decode_or_are_refused(data: bytes) -> None:
    read(data)


@pytest.mark.slow
@must_reach(another_message=8)
@settings(max_examples=sized(200, 500))
@given(st.sampled_from(MESSAGES), st.data())
def test_rule_32_damaged_messages_decode_or_are_refused(
    message: object, data: st.DataObject
) -> None:
    """Truncates or extends a valid message, or replaces some of its bytes."""
    raw = bytearray(encode(message))
    for _ in range(data.draw(st.integers(0, 4))):
        raw[data.draw(st.integers(0, len(raw) - 1))] = data.draw(st.integers(0, 255))
    cut = data.draw(st.integers(0, len(raw)))
    read(bytes(raw[:cut]) + data.draw(st.binary(max_size=8)))
    if read(bytes(raw)) not in (None, message):
        reached("another_message")

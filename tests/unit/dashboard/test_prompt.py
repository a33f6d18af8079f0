"""Typing at the prompt: editing keys, quotes, completion, forms and unknown words."""

import re

import pytest

from chainsim.dashboard.actions.command_help import examples, next_word_completions
from chainsim.dashboard.actions.command_syntax import (
    COMMANDS,
    read_verb,
    split_commands,
    split_words,
)
from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.terminal import KeyReader
from chainsim.dashboard.model.prompt import Prompt
from scenarios.loader import load
from scenarios.loading.reading.fault_line import stated_fault_table
from scenarios.syntax.typed_line import split_line
from tests.unit.dashboard.support import finish, live, press, screen

PAY = "pay 1 USD from bank-a to bank-b"


def keys(typed: str) -> list[str]:
    reader = KeyReader()
    return [key for byte in typed.encode() for key in reader.feed(bytes([byte]))] + reader.flush()


def after_typing(typed: str) -> App:
    app = App(live(load("sandbox", ["workload[0].stop=3s", "consensus.signatures=fast"])), 1_000)
    press(app, *keys(typed))
    return app


@pytest.mark.parametrize(
    ("typed", "names"),
    [
        ("\x1bcc", ["alt-c", "c"]),
        ("\x1b\x1b[D", ["alt-left"]),
        ("\x1b\x1b", ["escape"]),
        ("\x1b\x03", ["ctrl-c"]),
        ("\x1b\x07c", ["c"]),
        ("\x1b[127;3uc", ["c"]),
        ("\x1bOpc", ["c"]),
        ("\x1b[", []),
    ],
)
def test_alt_and_unknown_sequences_give_no_escape_or_hot_key(typed: str, names: list[str]) -> None:
    assert keys(typed) == names


@pytest.mark.parametrize(
    ("typed", "line"),
    [
        ("\x1b\x7f", "pay to bank-|"),
        ("\x17\x17", "pay |"),
        ("\x1bb\x1b[1;5D\x1b[1;3D", "pay |to bank-a"),
        ("\x01\x1bf\x1bd", "pay| bank-a"),
        ("\x01\x1b[1;5C\x0b", "pay|"),
        ("\x02\x15", "|a"),
        ("\x01\x7f\x06\x04\x05\x04", "py to bank-a|"),
        ("\x17\x7f\x01\x19", "bank-a|pay to"),
        ("\x1bx\x1b\r", "pay to bank-a|"),
    ],
)
def test_editing_keys_act_as_in_readline(typed: str, line: str) -> None:
    prompt = Prompt("", pytest.fail, "pay to bank-a")
    assert all(map(prompt.press, keys(typed)))
    assert f"{prompt.before}|{prompt.after}" == line


@pytest.mark.slow
def test_typed_verbs_take_amounts_orders_flags_and_times() -> None:
    commands = (
        "issue 100 USD BOND to bank-a",
        "freeze mallory amount 5 USD order court 7",
        "seize 1 USD from bank-b to bank-a order court 8",
        f"{PAY} queue",
        "sell 100 USD BOND from bank-a to bank-b settle_at 00:00:05 queue",
    )
    app = after_typing(f":{'; '.join(commands)}\r")
    finish(app.run)
    assert [sent.outcome.code for sent in app.run.recording.sent] == ["OK"] * 5
    assert app.run.recording.verbs[-1].settle_at == 5_000_000
    assert next_word_completions(app.run, "halt GOLD redemptions ") == ["stop", "allow"]
    assert "ledger" in next_word_completions(app.run, "halt ")
    assert next_word_completions(app.run, "certify bank-a as ") == ["identity", "accredited"]


@pytest.mark.slow
def test_alt_keys_crash_no_node_inside_or_outside_the_prompt() -> None:
    app = after_typing("\x1bc:freeze bnk\x1b\x7fexch")
    assert screen(app, 80, 24).endswith(": freeze exch\n")
    assert not app.run.live_faults


@pytest.mark.parametrize(
    ("typed", "reference"),
    [
        (' "rent for March"', "rent for March"),
        ("='due at  noon, a = b'", "due at  noon, a = b"),
        (' = "to"', "to"),
        (r' "a \"b\" [c"', 'a "b" [c'),
        (r' "a\c"', r"a\c"),
        (" O'Brien's rent", "O'Brien's rent"),
    ],
)
def test_a_verb_keeps_its_quoted_text(typed: str, reference: str) -> None:
    verb = read_verb("pay", split_line(f"1 USD reference{typed} from a to b"))
    assert (verb.reference, verb.from_, verb.to) == (reference, "a", "b")


def test_a_typed_value_is_a_number_only_if_its_field_takes_one() -> None:
    verb = read_verb("issue", split_line("1m USD BILL to 12 rate 8.5 reference 007"))
    assert (verb.rate, verb.to, verb.reference) == (8.5, "12", "007")


def test_a_fault_keeps_its_quoted_text() -> None:
    assert stated_fault_table('crash node = "a / b" for 1s')["node"] == "a / b"


@pytest.mark.slow
def test_a_quoted_semicolon_ends_no_command() -> None:
    app = after_typing(f':{PAY} reference "a; crash";{PAY} reference "b;c"; \r')
    assert [verb.reference for verb in app.run.recording.verbs] == ["a; crash", "b;c"]
    assert not app.run.live_faults


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "shown"),
    [
        (f'{PAY} reference "a; crash', "the closing quote is missing"),
        ("crash nodes=[v1", "the closing bracket is missing"),
        (f"{PAY} reference a to b", "`to` is given twice"),
        ("remove-validator", "name one `node`"),
        ("revoke-licence", "name one `node`"),
        ("undo 2", "expected nothing after `undo`"),
        ("suspend", "EXCHANGE: exchange-a, exchange-b"),
        ("onboard ann as", "ROLE: investor, bank, exchange, registrar"),
        ("Send 1 USD", "pay AMOUNT ASSET from PARTY to PARTY [reference TEXT]"),
        ("slow", "factor=FACTOR"),
    ],
)
def test_an_incomplete_command_is_explained_and_changes_nothing(line: str, shown: str) -> None:
    app = after_typing(f":{line}\r")
    assert shown in screen(app, 80, 24)
    assert app.run.undo() is None


def test_an_unknown_command_lists_all_commands_on_a_small_screen() -> None:
    text = screen(after_typing(":revive v1\r"), 80, 24)
    assert "governance: onboard, license, suspend, revoke, move, admit, expel, configure" in text
    assert set(COMMANDS) <= set(re.findall(r"[\w-]+", text))
    assert "did you mean" not in text


@pytest.mark.slow
def test_help_for_every_command_leaves_the_digest_unchanged() -> None:
    run = after_typing("").run
    for command in COMMANDS:
        assert examples(run, command)
    assert finish(run).digest == finish(after_typing("").run).digest


@pytest.mark.slow
def test_completion_and_forms_know_newcomers_until_they_are_undone() -> None:
    app = after_typing(":onboard htx as exchange; admit zed\r")
    for text in ("license ", "pay 1 USD to=", "heal;admit ", "crash "):
        assert "htx" in next_word_completions(app.run, text)
    for text in ("expel ", "remove-validator node=", "partition groups=v0,"):
        assert "zed" in next_word_completions(app.run, text)
    assert "EXCHANGE: exchange-a, exchange-b, htx" in examples(app.run, "revoke")
    press(app, "u", "u")
    assert next_word_completions(app.run, "license ") == ["exchange-a", "exchange-b"]


@pytest.mark.slow
def test_configure_completes_its_unused_settings_and_the_leaders() -> None:
    run = after_typing("").run
    offered = next_word_completions(run, "configure request_timeout=5s ")
    assert {"leaders=", "block_interval=", "by="} <= set(offered)
    assert "request_timeout=" not in offered
    for text in ("configure leaders=", "configure leaders=ministry,"):
        assert next_word_completions(run, text) == [*run.model.committee.ids, "all"]


def test_a_typed_country_uk_is_gb() -> None:
    assert read_verb("onboard", split_line("ann by bank-a country UK")).country == "GB"


@pytest.mark.parametrize(
    "call",
    [
        "fee.send(amount='5 USD', to='bob', at=3)",
        "fee.send (legs=[(1, 2) , (3, 4)] , by = 'bob')",
        "fee.send(notes=('a;  b)',), to={'key':'x ] y'})",
        r"""fee.send(note='it\'s; by "me"', raw=r'\d (')""",
    ],
)
def test_a_typed_call_has_the_text_that_a_file_would_have(call: str) -> None:
    first, second = split_commands(f"call {call} by ministry reference 'a (b)'; heal")
    verb = read_verb("call", split_words(first)[1:])
    assert (verb.call, verb.by, verb.reference, second) == (call, "ministry", "a (b)", " heal")


@pytest.mark.parametrize("typed", ['"fee.send(5 USD)"', "fee.send(5 USD)"])
def test_an_invalid_call_reaches_the_parser_of_files_whole(typed: str) -> None:
    assert read_verb("call", split_words(f"call {typed} by bob")[1:]).call == "fee.send(5 USD)"


def test_a_pasted_call_may_span_lines() -> None:
    prompt = Prompt("", print)
    prompt.press("paste:call fee.send(a=1,\nb=2) by bob\nheal")
    assert split_commands(prompt.before) == ["call fee.send(a=1, b=2) by bob", " heal"]

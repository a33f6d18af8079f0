"""The operator's interface: folders, error messages, logs, health, metrics and calibration."""

import errno
import io
import json
import logging
import os
import shutil
import socket
import sys
from pathlib import Path

import pytest
import trio
import trio.testing
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from chainsim.cli import main
from chainsim.processes import calibration, log
from chainsim.processes.deployed.folder import Folder, Unusable, address
from chainsim.processes.deployed.monitoring import Monitor
from chainsim.processes.deployed.submit import OperatorClient, Result, operation_of
from chainsim.support import standard_streams
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import load, load_text


@pytest.fixture
def chainsim(tmp_path, monkeypatch, capsys, logged):
    """Runs a command next to a deployment in ``net``; returns (exit code, output)."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("os.fsync", lambda _: None)

    def run(*arguments: str) -> tuple[int, str]:
        with pytest.raises(SystemExit) as end:
            main(arguments)
        return end.value.code, "".join(capsys.readouterr())

    assert run("deploy", "quick")[0] == 0
    return run


def edit(path: str, old: str, new: str) -> None:
    Path(path).write_text(Path(path).read_text().replace(old, new))


# Old version: the tests are about the rules that a new network gets from an older file.
@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "version"),
    [
        ("schema = 2", LATEST_RULES),
        ("schema = 5", LATEST_RULES),
        ("schema = 6", LATEST_RULES),
        ("schema = 2\ngenesis.rules_version = 9", 9),
        ("schema = 6\ngenesis.rules_version = 10", 10),
    ],
)
def test_new_network_gets_the_latest_rules_unless_the_file_states_a_version(
    chainsim, lines: str, version: int
) -> None:
    Path("n.toml").write_text(f'name = "n"\nduration = "5s"\nvalidators = 4\n{lines}')
    assert chainsim("deploy", "n.toml", "--out=x")[0] == 0
    assert chainsim("deploy", "x/v0", "--join=late", "--hosts=127.0.0.1:7500", "--out=x")[0] == 0
    for name in ("v0", "dealer-a", "late"):
        assert Folder(Path("x", name)).spec.genesis.rules_version == version
    assert Folder(Path("net/mof")).spec.genesis.rules_version == LATEST_RULES


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "flaw"),
    [
        ("genesis.rules_version=7", "take over the ledger"),
        ("genesis.rules_version=8", "meant for another party"),
        ("consensus.protocol=besu", "forgets its votes"),
    ],
)
def test_deploy_refuses_a_network_with_a_known_flaw(chainsim, setting: str, flaw: str) -> None:
    code, text = chainsim("deploy", "quick", "--out=x", f"--set={setting}")
    assert (code, flaw in " ".join(text.split()), Path("x").exists()) == (2, True, False)


@pytest.mark.slow
@pytest.mark.parametrize("version", [7, 8, LATEST_RULES])
def test_deploy_advises_the_latest_rules_for_a_successor(chainsim, version: int) -> None:
    rules = f"--set=genesis.rules_version={version}"
    assert chainsim("run", "quick", rules)[0] == 0
    code, text = chainsim("deploy", "--recover=last", "--out=successor")
    assert (code, f"RULES_UPGRADE with version = {LATEST_RULES}" in text) == (0, version < 9)
    assert Folder(Path("successor/mof")).spec.genesis.rules_version == version


@pytest.mark.slow
def test_deploy_creates_unique_private_keys_and_defaults_to_loopback(chainsim) -> None:
    assert chainsim("deploy", "quick", "--out", "a #2", "--hosts", "a, b:9,[::1],d.example")[0] == 0
    keys = list(Path().rglob("*.key"))
    assert len({path.read_text() for path in keys}) == 2 * 12
    assert {path.stat().st_mode & 0o777 for path in keys} == {0o600}
    assert Folder(Path("net/sbp")).settings.listen == "127.0.0.1:7401"
    spread = Folder(Path("a #2/sbp"))
    assert " ".join(map(str, spread.addresses.values())) == "a:7400 b:9 [::1]:7402 d.example:7403"
    assert spread.settings.metrics == "127.0.0.1:7405"
    assert "different networks" in chainsim("collect", "net/mof", "a #2/sbp")[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("deploy quick", "keys are never overwritten"),
        ("deploy quick --out x --hosts a,b", "one for each of mof, sbp"),
        ("deploy quick --out x --hosts a:1,a:1,c,d", "two servers would listen on a:1"),
        ("deploy quick --out x --hosts a:x,b,c,d", "expected HOST:PORT"),
        ("deploy quick --out x --port 65535", "choose a lower port"),
        ("node net", "name one, like net/"),
        ("node nowhere", "chainsim deploy makes them"),
        ("node net/dealer-a", "party without a validator"),
        ("submit net/dealer-a TRANSFR", "TRANSFER"),
        ("submit net/dealer-a TRANSFER", "body.source: missing"),
        ("submit net/dealer-a TRANSFER --body a=b", "expected JSON, or fields in TOML"),
        ('submit net/sbp PARTY_REGISTER --body id="x"', "public_key is missing"),
        ("submit net/dealer-a --timeout soon", "--timeout"),
        ("collect net", "no folder has a complete validator trace"),
        ("submit net/mof REGULATIONS_COMMENCE --cosigner net/mof", "leave it out"),
    ],
)
def test_an_invalid_deployment_command_exits_2_with_a_remedy(
    chainsim, command: str, words: str
) -> None:
    code, output = chainsim(*command.split())
    assert (code, words in output) == (2, True), output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spoil", "words"),
    [
        (lambda: Path("net/mof/node.key").chmod(0o640), "chmod 600 net/mof/node.key"),
        (lambda: Path("net/mof/node.key").write_text("x"), "node.key: expected Ed25519"),
        (lambda: shutil.rmtree("net/mof/data"), "chainsim node net/mof --new-key"),
        (lambda: Path("net/mof/genesis.json").write_text("{"), "genesis.json"),
        (lambda: edit("net/mof/peers.toml", ":7402", ""), "the address of pvara"),
        (lambda: edit("net/mof/peers.toml", "127.0.0.1:7402", "[127.0..1]:7402"), "of pvara"),
        (lambda: edit("net/mof/settings.toml", "listen =", "lisen ="), "lisen"),
        (lambda: edit("net/mof/scenario.toml", "\nwindow = 20", "\nwindow = 40"), "fixed it at 20"),
    ],
)
def test_node_exits_2_with_a_remedy_for_a_damaged_folder(chainsim, spoil, words: str) -> None:
    spoil()
    code, output = chainsim("node", "net/mof")
    assert (code, words in output) == (2, True), output


@pytest.mark.parametrize(
    "host", ["[127.0..1]", "[:::1]", "[.]", "127.0.1", "127.0.0.256", "1.2.3.4.5", "l27.0.0.1"]
)
def test_a_mistyped_ip_address_is_refused(host: str) -> None:
    with pytest.raises(Unusable, match="expected HOST:PORT"):
        address(f"{host}:7400", "here")


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    ["node net/mof", "node net/mof --new-key", "submit net/sbp PAUSE", "deploy quick --out x"],
)
def test_a_command_that_cannot_begin_on_a_full_disk_exits_2(
    chainsim, monkeypatch, command: str
) -> None:
    def fail(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "pwrite", fail)
    code, output = chainsim(*command.split())
    assert (code, "no space is left" in output) == (2, True), output


@pytest.mark.slow
def test_node_refuses_a_folder_or_port_that_is_in_use(chainsim) -> None:
    with Folder(Path("net/mof")).locked("mof"):
        assert "mof is already running" in chainsim("node", "net/mof")[1]
    with socket.create_server(("127.0.0.1", 0)) as taken:
        edit("net/mof/settings.toml", ":7400", f":{taken.getsockname()[1]}")
        assert "listen: can't use 127.0.0.1" in chainsim("node", "net/mof")[1]


def test_toml_and_json_bodies_encode_the_same_transaction() -> None:
    fields = 'source = "a/b", target = "c/d", amount = "1.50 PKR"'
    as_json = '{"source": "a/b", "target": "c/d", "amount": "1.50 PKR"}'
    assert len({operation_of("transfer", each) for each in (fields, f"{{{fields}}}", as_json)}) == 1


def test_a_log_event_is_one_line_even_with_control_characters(logged) -> None:
    log.event(logging.DEBUG, "detail")
    log.warning("refused", peer="a\nb\x1b[2J", count=3)
    assert logged.getvalue().partition("Z ")[2] == (
        'warning node refused peer="a\\nb\\u001b[2J" count=3\n'
    )
    log.write_to(lines := io.StringIO(), "sbp", "info", as_json=True)
    log.info("detail", count=3)
    event = json.loads(lines.getvalue())
    assert event.pop("time").endswith("Z")
    assert event == {"level": "info", "node": "sbp", "event": "detail", "count": 3}


async def get(service, path: str) -> str:
    here, there = trio.testing.memory_stream_pair()
    await here.send_all(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    async with there:
        await Monitor(service).answer(there)
    return (await here.receive_some()).decode()


@pytest.mark.slow
async def test_health_and_metrics_report_the_loss_of_a_quorum(network, autojump_clock) -> None:
    await network.start()
    await network.pay()
    v0 = network.services["v0"]
    assert await get(v0, "non sense\0") == ""
    assert " 404 " in await get(v0, "/")
    head, _, healthy = (await get(v0, "/health")).partition("\r\n\r\n")
    place, release = healthy.splitlines(keepends=True)
    assert (" 200 " in head, release.startswith("release ")) == (True, True)
    await network.kill("v3")
    head, _, body = (await get(v0, "/health")).partition("\r\n\r\n")
    assert (" 200 " in head, body) == (True, f"{place}warning: it doesn't reach v3\n{release}")
    await network.kill("v2")
    head, _, body = (await get(v0, "/health")).partition("\r\n\r\n")
    assert (" 503 " in head, body.endswith("it doesn't reach v2, v3\n" + release)) == (True, True)
    text = (await get(v0, "/metrics")).partition("\r\n\r\n")[2]
    values = {
        (sample.name.removeprefix("chainsim_"), *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }
    names = ("healthy", "height", "leader", "peers", "transactions_total")
    assert [values[name,] for name in names] == [0, 1, 1, 1, 1]
    assert values["messages_sent_total", "pre-prepare"] == 3


@pytest.mark.slow
def test_calibrate_measures_a_slow_disk_and_prints_a_loadable_scenario(
    chainsim, monkeypatch
) -> None:
    monkeypatch.setattr(calibration, "SAMPLES", 10)
    monkeypatch.setattr(calibration, "TRIAL_S", 1)
    monkeypatch.setattr("os.fsync", lambda _: calibration.wall_clock.sleep(0.015))
    tables = load_text('name = "x"\nduration = "1s"\nvalidators = 4\n' + chainsim("calibrate")[1])
    whole = load_text(chainsim("calibrate", "quick")[1])
    assert min(tables.disk.fsync, whole.disk.fsync) >= 10_000
    assert whole.cpu != load("quick").cpu
    assert whole.network == load("quick").network != tables.network


@pytest.mark.slow
def test_logging_to_a_full_pipe_does_not_block(logged, capsys) -> None:
    reading, writing = os.pipe()
    os.set_blocking(writing, False)  # so that a write too many is an error, not a hang
    with os.fdopen(reading), os.fdopen(writing, "w") as pipe:
        log.write_to(pipe, "sbp", "info", as_json=False)
        for _ in range(3000):
            log.info("block", hash="f" * 400)
    assert capsys.readouterr().err == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "number", "told"),
    [
        ("OK", errno.EIO, (0, "OK: ")),
        (None, errno.EIO, (70, "may take effect")),
        (None, errno.ENOSPC, (4, "may take effect")),
    ],
)
def test_submit_reports_the_payment_status_even_if_the_disk_fails(
    chainsim, monkeypatch, code, number, told
) -> None:
    async def serve(client, *_) -> None:
        client.result = Result(number=1, code=code)
        raise OSError(number, os.strerror(number), "log")

    monkeypatch.setattr(OperatorClient, "serve", serve)
    exit_code, output = chainsim("submit", "net/mof", "REGULATIONS_COMMENCE")
    assert (exit_code, told[1] in output) == (told[0], True)


@pytest.mark.slow
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="Linux has a disk that is always full")
@pytest.mark.parametrize(("code", "expected"), [("OK", 0), ("E_FUNDS", 1)])
def test_submit_exits_with_the_payment_status_if_its_output_is_full(
    chainsim, monkeypatch, code, expected
) -> None:
    async def serve(client, *_) -> None:
        client.result = Result(number=1, code=code)

    monkeypatch.setattr(OperatorClient, "serve", serve)
    with Path("/dev/full").open("w") as full, monkeypatch.context() as patched:
        patched.setattr(sys, "stdout", standard_streams._tolerant_stream(full.fileno(), None))
        exit_code, output = chainsim("submit", "net/mof", "REGULATIONS_COMMENCE")
    assert exit_code == expected
    assert "Can't write the result: No space left on device" in output


def test_a_repeated_warning_is_limited_and_its_next_line_counts_the_rest() -> None:
    limit = log._RateLimit()

    def warning(at_s: float) -> logging.LogRecord:
        fields = {"msg": "clock-set", "levelno": logging.WARNING, "created": at_s, "fields": {}}
        return logging.makeLogRecord(fields)

    assert [limit.filter(warning(0)) for _ in range(13)] == [True] * 10 + [False] * 3
    later = warning(10)
    assert limit.filter(later)
    assert later.fields == {"not_logged": 3}

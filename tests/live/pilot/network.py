"""A deployment on loopback, seen only through commands, ``/health`` and ``/metrics``."""

import csv
import json
import resource
import shutil
import signal
import sqlite3
import tomllib
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

import psutil

from chainsim.processes.deployed.deploy import deploy
from scenarios.loader import load
from tests.live.pilot.commands import SCENARIO, Command, Done, eventually, file_size_limit
from tests.live.ports import free_ports

FOUNDERS = ("mof", "exchange-a", "sbp", "pvara")


class Network:
    """Deploys a scenario, by default the pilot, in ``root/net``, and starts its validators."""

    def __init__(
        self,
        root: Path,
        *settings: str,
        release: Path | None = None,
        scenario: Path = SCENARIO,
        validators: tuple[str, ...] = FOUNDERS,
        rules: int | None = None,
    ) -> None:
        self.root = root
        self.release = release
        """The sources of the commands that start from now on; None: those of this checkout."""
        self.nodes: dict[str, Command] = {}
        self._port = free_ports(16)
        overrides = [word for each in settings for word in ("--set", each)]
        if rules is None:
            self.run("deploy", str(scenario), "--out", "net", "--port", str(self._port), *overrides)
        else:  # the command refuses the old rules under which earlier releases began networks
            old = load(str(scenario), [*settings, f"genesis.rules_version={rules}"])
            deploy(old, root / "net", (), self._port)
        self._port += 2 * len(validators)
        for name in validators:
            self.start(name)

    def close(self) -> None:
        for node in self.nodes.values():
            node.process.kill()
            node.process.join()

    def launch(self, *words: str, is_full: bool = False) -> Command:
        return Command(self.root, words, self.release, is_full=is_full)

    def run(self, *words: str, codes: tuple[int, ...] = (0,), is_full: bool = False) -> Done:
        done = self.launch(*words, is_full=is_full).wait()
        assert done.code in codes, f"{words}: {done}"
        return done

    def submit(self, party: str, *words: str) -> Done:
        return self.run("submit", f"net/{party}", *words, "--timeout", "90s")

    def join(self, name: str) -> list[str]:
        """Makes a newcomer's folder; returns the bodies of its registration and admission."""
        (public := self.root / "public").mkdir(exist_ok=True)
        for file in ("genesis.json", "scenario.toml", "peers.toml", "settings.toml"):
            shutil.copy(self.root / "net/mof" / file, public)
        host, self._port = f"127.0.0.1:{self._port}", self._port + 2
        done = self.run("deploy", "public", "--join", name, "--out", "net", "--hosts", host)
        return done.out.splitlines()

    def start(self, name: str, release: Path | None = None) -> None:
        self.nodes[name] = Command(self.root, ("node", f"net/{name}"), release or self.release)

    def stop(self, name: str, number: int = signal.SIGTERM) -> Done:
        """Signals a node once it has started, unless it has exited by itself."""
        process = self.nodes[name].process
        eventually(f"{name} runs", lambda: not process.is_alive() or self.health(name))
        if process.is_alive():
            process.terminate() if number == signal.SIGTERM else process.kill()
        return self.nodes.pop(name).wait()

    def set_disk(self, name: str, *, is_full: bool) -> None:
        eventually(f"{name} runs", lambda: self.health(name))
        pid = self.nodes[name].process.pid
        assert pid is not None
        resource.prlimit(pid, resource.RLIMIT_FSIZE, file_size_limit(is_full=is_full))

    def back_up(self, name: str) -> None:
        """Copies a folder as a snapshot of the file system would, at one instant."""
        node = psutil.Process(self.nodes[name].process.pid) if name in self.nodes else None
        if node is not None:
            node.suspend()
            eventually(f"{name} pauses", lambda: node.status() == psutil.STATUS_STOPPED)
        self._copy(self.root / "net" / name, self.root / "backups" / name)
        if node is not None:
            node.resume()

    def restore(self, name: str) -> None:
        self._copy(self.root / "backups" / name, self.root / "net" / name)

    @staticmethod
    def _copy(source: Path, target: Path) -> None:
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(source, target)

    def _get(self, name: str, path: str) -> str:
        """The body of a node's page; empty if it doesn't answer."""
        settings = tomllib.loads((self.root / "net" / name / "settings.toml").read_text())
        with closing(HTTPConnection(settings["metrics"], timeout=30)) as connection:
            try:
                connection.request("GET", path)
                return connection.getresponse().read().decode()
            except OSError, HTTPException:
                return ""

    def health(self, name: str) -> str:
        return self._get(name, "/health")

    def metric(self, name: str, metric: str) -> int:
        lines = eventually(f"{name} answers", lambda: self._get(name, "/metrics")).splitlines()
        return next(int(it.split()[1]) for it in lines if it.startswith(f"chainsim_{metric} "))

    def export(self, name: str) -> dict[str, list[dict[str, Any]]]:
        """The tables of a validator's chain, once its archive has no gap."""
        words = "export", f"net/{name}", "--format", "csv"
        eventually("the archive is whole", lambda: not self.run(*words, codes=(0, 1)).code)
        tables = {}
        for file in (self.root / "net" / name / "export").glob("*.csv"):
            with file.open(encoding="utf-8-sig", newline="") as lines:
                tables[file.stem] = list(csv.DictReader(lines))
        return tables

    def collect(self) -> dict[str, Any]:
        """The summary of ``collect``, which must raise no alarm and agree with the chain."""
        done = self.launch("collect", "net", "--out", "runs", "--json").wait()
        assert done.out, done.errors
        summary: dict[str, Any] = json.loads(done.out)
        alarms = [f"{it['name']}: {it['detail']}" for it in summary["checks"] if not it["ok"]]
        assert (done.code, alarms) == (0, []), f"collect ended with {done.code}: {alarms}"
        check_requests(self.root / summary["run_dir"])
        return summary


def check_requests(run: Path) -> None:
    """Requires that each row of the requests table says whether it is in a block, and its code."""
    with closing(sqlite3.connect(run / "chain.sqlite")) as tables:
        joined = "SELECT digest, code FROM transactions JOIN receipts USING (height, position)"
        chain = set(tables.execute(joined))
        rows = list(tables.execute("SELECT digest, code, outcome FROM requests"))
    executed = {digest for digest, _ in chain}
    for digest, code, outcome in rows:
        is_in_block = digest in executed
        allowed = ("final", "executed") if is_in_block else ("no-result",)
        assert outcome in (*allowed, "open"), f"request {digest}: {outcome}, {code}"
        assert not is_in_block or (digest, code) in chain, f"request {digest}: {code}"

"""Acceptance of the operator's procedures on real nodes: random sequences, upgrades and memory.

A failed measurement keeps its folder, with the output of every command. ``--sample N`` runs N
sequences. The released sources come from ``git archive``, so this needs the repository's history.

At most one validator fails at a time, and a file-size limit stands in for a full disk.
"""

import json
import shutil
import tempfile
import traceback
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import linear_regression
from typing import Any, Final

import psutil

from chainsim.support import wall_clock
from nodes.ledger.versions import LATEST_RULES
from tests.live.pilot.commands import eventually
from tests.live.pilot.machine import Operators, run_sequence
from tests.live.pilot.network import FOUNDERS, Network
from tools.acceptance.command import Scale, Verdict
from tools.commit import sources_of
from tools.journal import Journal, Step

SEQUENCES: Final = 15
FIRST_SEED: Final = 300
STEPS: Final = 12
"""The least number of steps in a sequence, without the deployment and the final audit."""
RELEASES: Final = {"f4a4dff": 1, "8c7a066": 2, "835668c": 3, "560c052": 4}
"""The version of the rules that each release deploys."""
SPLITS: Final = ((1, 0), (1, 5), (2, 0), (2, 2))
"""(stale validators, payments after the upgrade). With five, the stale validator stops voting at a
checkpoint; with two, the window is full, and no checkpoint in it has a quorum."""
FILES, LINES = 5, 2_000
"""Memory is measured after each of this many files of payments."""


def steps(scale: Scale) -> list[Step]:
    """A step for each sequence and release, and one for memory."""
    seeds = range(FIRST_SEED, FIRST_SEED + scale.of(SEQUENCES))
    return [
        *(Step(f"sequence/{it}", partial(_in_folder, partial(sequence, it))) for it in seeds),
        *(Step(f"release/{it}", partial(_in_folder, partial(upgrade, it))) for it in RELEASES),
        *(
            Step(f"split/{n}-{paid}", partial(_in_folder, partial(split, n, paid)))
            for n, paid in SPLITS
        ),
        Step("memory/1", partial(_in_folder, partial(memory, scale.of(LINES)))),
    ]


def _in_folder(measure: Callable[[Path], dict[str, Any]]) -> dict[str, Any]:
    root = Path(tempfile.mkdtemp(prefix="chainsim-operators-"))
    try:
        result = measure(root)
    except Exception as error:
        (root / "failure.txt").write_text("".join(traceback.format_exception(error)))
        return {"failed": f"{str(error)[:300]} (see {root})"}
    shutil.rmtree(root)
    return {"failed": "", **result}


def sequence(seed: int, root: Path) -> dict[str, Any]:
    return {"steps": run_sequence(root, seed, STEPS)}


def upgrade(commit: str, root: Path) -> dict[str, Any]:
    """A release deploys and pays. Its nodes then change to this code one at a time, the rules are
    upgraded, but not before the last has changed, and the payer repeats a payment from a backup."""
    operators, network = Operators(root, []), Network(root, release=sources_of(commit, root))
    try:
        operators.operate(network, RELEASES[commit])
        payment = operators.payer.account.new("TRANSFER")
        network.submit("payer", payment.type, "--body", json.dumps(payment.body))
        operators.unrepeatable.add(payment)  # it has no reference
        network.release = None
        file = operators.signed_upgrade(LATEST_RULES)
        for done, name in enumerate(FOUNDERS):
            eventually("all run", lambda: all(map(network.health, FOUNDERS)))
            operators.refuse_upgrade(file, FOUNDERS[done:])
            assert network.stop(name).code == 0
            network.start(name)
            operators.payer.pay(operators.payer.account.new("TRANSFER"))
        operators.back_up()
        operators.upgrade()
        operators.restore_the_payer(pick=0)
        operators.finish()
    finally:
        network.close()
    return {"rules": operators.rules}


def split(stale: int, payments: int, root: Path, protocol: str = "pbft") -> dict[str, Any]:
    """Release 0.4.0, which asks no validator, sends an upgrade while ``stale`` validators run
    0.3.0. Restarted with this code, they must repair themselves and vote."""
    old, sender = sources_of("8c7a066", root), sources_of("835668c", root)
    network = Network(root, f"consensus.protocol={protocol}", release=old)
    operators, names = Operators(root, []), FOUNDERS[-stale:]

    def restart(*names: str) -> None:
        for name in names:
            assert network.stop(name).code == 0
            network.start(name)

    def pay(count: int) -> None:
        for _ in range(count):
            body = json.dumps(operators.payer.account.new("TRANSFER").body)
            network.submit("payer", "TRANSFER", "--body", body)

    def tips() -> set[str]:
        return {network.health(name).partition("\n")[0].replace(name, "") for name in FOUNDERS}

    try:
        operators.operate(network, RELEASES["8c7a066"])
        network.release = None
        restart(*FOUNDERS[:-stale])
        pay(1)
        file, network.release = operators.signed_upgrade(3), sender
        network.run("submit", "net/mof", "--send", file, codes=(0, 1))
        network.release = None
        pay(payments)
        restart(*names)
        pay(5)
        eventually("all are healthy at one block", lambda: len(tips()) == 1)
        assert network.stop(FOUNDERS[0]).code == 0  # so that every other vote is needed
        pay(3)
        exports = [network.export(name)["blocks"] for name in FOUNDERS[1:]]
        assert len({tuple(it["hash"] for it in blocks[:10]) for blocks in exports}) == 1
        return {"rules": network.metric(names[0], "rules_version")}
    finally:
        network.close()


def memory(lines: int, root: Path) -> dict[str, Any]:
    """Bytes per referenced payment: the slope of a validator's resident memory after each file, and
    of the peak of a command that then reads a balance."""
    network = Network(root, "consensus.request_timeout=10s", "consensus.view_change_timeout=10s")
    body = {"source": "payer/cash", "target": "payee/cash", "amount": "0.01 PKR"}
    node, client = [], []
    try:
        for file in range(FILES):
            each = (
                {"reference": f"invoice-{file}-{n}", "type": "TRANSFER", "body": body}
                for n in range(lines)
            )
            (root / "payments.jsonl").write_text("\n".join(map(json.dumps, each)))
            network.submit("payer", "--file", "payments.jsonl")
            node.append(psutil.Process(network.nodes["sbp"].process.pid).memory_info().rss)
            client.append(_peak_of_a_question(network))
    finally:
        network.close()
    counts = [lines * (file + 1) for file in range(FILES)]
    return {
        "payments": counts[-1],
        "node_rss": node,
        "node": round(linear_regression(counts[1:], node[1:]).slope),
        "client": round(linear_regression(counts[1:], client[1:]).slope),
    }


def _peak_of_a_question(network: Network) -> int:
    command = network.launch("submit", "net/payer", "--balance", "payer/cash")
    process, peak = psutil.Process(command.process.pid), 0
    with suppress(psutil.NoSuchProcess):
        while command.process.is_alive():
            peak = max(peak, process.memory_info().rss)
            wall_clock.sleep(0.005)
    assert command.wait().code == 0
    return peak


def verdicts(journal: Journal, scale: Scale) -> list[Verdict]:
    """Requires that all sequences are long enough and pass, and that both releases upgrade."""
    runs = list(journal.matching("sequence/").values())
    good = [each for each in runs if not each["failed"] and len(each["steps"]) > STEPS]
    counts = Counter(name for each in good for name in each["steps"][1:])
    got = f"{len(good)}: {', '.join(f'{n} {name}' for name, n in counts.most_common())}"
    got += "".join(f"; {each['failed']}" for each in runs if each["failed"])
    wanted = scale.of(SEQUENCES)
    figure = f"sequences of at least {STEPS} steps"
    found = [Verdict(figure, f"{wanted} pass", got, len(good) == wanted)]
    for name, each in journal.matching("release/").items():
        got = each["failed"] or f"rules version {each['rules']}"
        found.append(Verdict(name, "boots, pays and upgrades", got, not each["failed"]))
    for name, each in journal.matching("split/").items():
        got = each["failed"] or f"rules version {each['rules']}"
        found.append(Verdict(name, "stale validators repair themselves", got, not each["failed"]))
    for each in journal.matching("memory/").values():
        got = each["failed"] or f"node {each['node']}, client {each['client']}"
        found.append(Verdict("bytes per referenced payment", "measured", got, not each["failed"]))
    return found

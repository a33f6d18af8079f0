"""Recovery after a lost quorum, against balances that the tests compute themselves."""

import shutil
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio
from msgspec.structs import replace

from chainsim.checks.money.stored import state_differences
from chainsim.checks.suite import CHECKS, CheckSuite
from chainsim.processes.deployed.collect import Collection
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import Intents, Order, Result
from chainsim.processes.deployed.orders import operation_of
from chainsim.processes.recovery.definition import copy_name, read_definition, recover
from chainsim.processes.recovery.move import apply
from chainsim.processes.recovery.rehearsal import rehearse
from chainsim.processes.recovery.salvage import Salvage
from chainsim.results.tables.settlements.rows.register import Register
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import record
from chainsim.trace.recorder import Recorder
from consensus.declaring.lookup import without_users_code
from nodes.ledger.execution import Ledger
from nodes.ledger.genesis import Predecessor
from nodes.ledger.succession import opening_balances, successor_of
from scenarios.loader import load, load_text
from tests.cases import sized
from tests.stored.archives import unpack
from tests.stored.deployment import SAMPLES, restore_keys
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import LOST, destroy

pytestmark = pytest.mark.slow


def payment(rupees: int, reference: str) -> list[Order]:
    body = f'source = "dealer-a/cash", target = "dealer-d/cash", amount = "{rupees}.00 PKR"'
    return [Order(operation_of("TRANSFER", body), reference)]


@pytest.mark.parametrize("protocol", sized(["qbft"], ["pbft", "qbft"]))
async def test_recovered_network_has_each_payment_once_and_passes_the_checks(
    tmp_path, nursery, autojump_clock, monkeypatch, protocol
) -> None:
    root = tmp_path / "net"
    scenario = SCENARIO.replace("window = 4", f'window = 4, protocol = "{protocol}"')
    old = Network(root, nursery, autojump_clock, monkeypatch, scenario)
    await old.start()
    before = old.services["v0"].validator.ledger.balance("dealer-a/cash", "PKR")
    for rupees in (1, 2, 4):
        assert (await old.submit("dealer-a", payment(rupees, f"r{rupees}"))).ok
    await trio.sleep(1)
    await old.kill("v2", "v3")
    assert (await old.submit("dealer-a", payment(8, "r8"), wait_s=3)).is_open
    with pytest.raises(Unusable, match="still runs"):
        recover([root / "v0"], tmp_path)
    await old.kill("v0", "v1")
    with pytest.raises(Unusable, match="would have 2 validators"):
        recover([root / "v0", root / "v1"], tmp_path)

    definition = recover(destroy(root), tmp_path)
    assert (definition.checkpoint, definition.genesis.predecessor.height) == (2, 3)
    assert all('"amount":800' in it.transactions[0].content for it in definition.in_doubt)
    assert definition.in_doubt or protocol == "qbft"  # its proposer of block 4 is down
    with pytest.raises(Unusable, match="retired after block 3"), Folder(root / "v0").locked("v0"):
        pass
    [answer] = [line for path in root.iterdir() for line in apply(definition, path)]
    assert "(reference r8) has no effect" in answer
    with pytest.raises(Unusable, match="retired after block 3"):
        Folder(next(root.glob("v0/retired-*/settings.toml")).parent).signers("node.key")
    assert "already" in apply(definition, root / "v0")[0]

    new = Network(root, nursery, autojump_clock, monkeypatch)
    await new.start()
    retried = await new.submit("dealer-a", payment(4, "r4"))
    assert (retried.ok, retried.repeated, retried.height) == (True, True, 3)
    assert (await new.submit("dealer-a", payment(8, "r8"))).ok
    await trio.sleep(1)
    for service in new.services.values():
        assert service.validator.ledger.balance("dealer-a/cash", "PKR") == before - 1500
    await new.stop(*VALIDATORS)
    found = Collection([root], 100_000)
    assert [it for it in found.play(found.scenario, Recorder).result.checks if not it.ok] == []


async def test_recovery_from_a_stale_copy_is_refused_or_reports_the_lost_payment(
    network, autojump_clock
) -> None:
    root = network.root
    await network.start()
    assert (await network.pay()).ok
    await trio.sleep(1)
    stale = shutil.copytree(root / "v0", root.parent / "stale")
    assert (await network.pay()).ok
    await trio.sleep(1)
    await network.kill(*VALIDATORS)
    definition = recover([stale, *destroy(root)[1:]], root.parent)
    with pytest.raises(Unusable, match="proves block 2"):
        apply(definition, root / "v0")
    intents = Intents(root / "dealer-a")
    ticket, first = next(iter(intents.results.items()))
    intents.update(ticket, Result(number=first.number))  # as if the replies had never arrived
    pending, acknowledged = apply(definition, root / "dealer-a")
    assert "is final with OK in block 1" in pending
    assert "got OK in block 2, which is LOST" in acknowledged


async def test_a_partys_copy_has_only_its_own_business_and_moves_only_its_own_folder(
    network, nursery, autojump_clock, monkeypatch, tmp_path
) -> None:
    root = network.root
    await network.start()
    assert (await network.submit("dealer-a", payment(1, "paid"))).ok
    await trio.sleep(1)
    await network.kill("v2", "v3")
    assert (await network.submit("dealer-a", payment(8, "open"), wait_s=3)).is_open
    await network.kill("v0", "v1")
    whole = recover(destroy(root), tmp_path)
    own, other = (read_definition(tmp_path / copy_name(id_)) for id_ in ("dealer-a", "dealer-b"))
    assert not (tmp_path / copy_name("v0")).exists()
    for copy in (own, other):
        assert copy.genesis.predecessor.entries == copy.genesis.balances == ()
        assert copy.load_scenario().genesis.accounts == ()
    assert (own.replies, own.in_doubt) == (whole.replies, whole.in_doubt)
    assert (other.replies, [block.transactions for block in other.in_doubt]) == ((), [()])

    for name in ("dealer-a", "v0", "v2"):
        with pytest.raises(Unusable, match="the copy for dealer-b"):
            apply(other, root / name)
    with pytest.raises(Unusable, match="was changed"):
        apply(replace(own, replies=()), root / "dealer-a")
    intents = Intents(root / "dealer-a")
    ticket, first = next(iter(intents.results.items()))
    intents.update(ticket, Result(number=first.number))  # as if the replies had never arrived
    twin = shutil.copytree(root / "dealer-a", tmp_path / "twin")
    answers = apply(own, root / "dealer-a")
    assert (len(answers), answers) == (2, apply(whole, twin))
    assert Folder(root / "dealer-a").scenario == Folder(twin).scenario

    for path in root.iterdir():
        apply(whole, path)
    new = Network(root, nursery, autojump_clock, monkeypatch)
    await new.start()
    assert (await new.submit("dealer-a", payment(1, "paid"))).repeated
    assert (await new.submit("dealer-a", payment(8, "open"))).ok


def test_a_definition_that_names_code_is_refused_before_a_folder_changes(tmp_path) -> None:
    unpack(Path(__file__).parents[2] / "stored/225bf6b/deployment-recovery.tar.xz", tmp_path)
    whole = read_definition(tmp_path / "successor.json")
    edited = replace(whole, scenario=whole.scenario.replace('"pbft"', '"stranger:Code"'))
    with without_users_code(), pytest.raises(Unusable, match="--exec stranger:Code"):
        apply(edited, tmp_path / "net/bank-a")
    assert not list(tmp_path.glob("net/bank-a/retired-*"))


@pytest.mark.parametrize("sample", SAMPLES)
def test_deployment_of_an_earlier_release_can_be_recovered(tmp_path, sample) -> None:
    unpack(Path(__file__).parents[2] / f"stored/f4a4dff/deployment-{sample}.tar.xz", tmp_path)
    restore_keys(root := tmp_path / "net")
    definition = recover(destroy(root), tmp_path)
    assert definition.genesis.predecessor.block.hex() in (tmp_path / "expected.json").read_text()
    for path in root.iterdir():
        copy = tmp_path / copy_name(path.name)
        apply(read_definition(copy) if copy.exists() else definition, path)
        assert Folder(path).spec.genesis.hash.hex() == definition.chain
    assert Ledger(definition.genesis).audit() == []


def disks_after(rate: int):
    workload = f'workload = [{{ kind = "transfers", rate = "{rate}/s", stop = "2s" }}]'
    simulation = build(load_text(SCENARIO + workload), Recorder())
    simulation.run()
    return simulation.spec, {it.id: it.disk.image() for it in simulation.world.validators}


def test_recovery_refuses_surviving_validators_with_conflicting_chains() -> None:
    (spec, one), (_, other) = disks_after(3), disks_after(5)
    with pytest.raises(Unusable, match="surviving validators conflict"):
        Salvage(spec, {"v0": one["v0"], "v1": other["v1"]})
    stranger = replace(spec, genesis=replace(spec.genesis, chain="another"))
    assert Salvage(stranger, one).chain.height == 0 < Salvage(spec, one).chain.height


def test_a_simulated_run_is_recovered_with_the_balances_of_its_postings(tmp_path) -> None:
    crashes = ", ".join(f'{{ kind = "crash", node = "{name}", at = "2s" }}' for name in LOST)
    workload = 'workload = [{ kind = "transfers", rate = "10/s", stop = "3s" }]'
    scenario = load_text(f"{SCENARIO}{workload}\nfaults = [{crashes}]")
    summary, played = record(scenario, tmp_path, "off")
    definition = rehearse(scenario, Path(summary.run_dir), tmp_path / "net", (), 7000)
    balances = Counter(played.simulation.context.opening)
    blocks = played.result.chain[: definition.genesis.predecessor.height]
    for it in (it for block in blocks for receipt in block.receipts for it in receipt.postings):
        balances[it.account, it.asset, it.partition] += it.delta
    assert balances != Counter(played.simulation.context.opening)
    assert opening_balances(Folder(tmp_path / "net/v3").spec.genesis) == +balances


def inherited_findings(seed: int, every: int, *settings: str) -> list[str]:
    """Opens the books in the middle of a random market, and judges the rest of its chain."""
    simulation = build(load("explore-money", [f"seed={seed}", *settings]), Recorder())
    blocks, old = list(simulation.run().chain), simulation.genesis
    ledger, time_us, heirs = Ledger(old, verifier=simulation.verifier), 0, []
    for block in blocks:
        height = block.header.height
        time_us = ledger.execute_block(height, time_us, block.batch).time_us
        if height % every == 0 and ledger.configuration.scheduled is None:
            last = Predecessor(
                chain=old.hash,
                height=height,
                block=block.header.hash,
                time_us=time_us,
                reply_root=ledger.reply_root,
                entries=tuple(ledger.trees[0].items()),
            )
            seats = tuple(
                replace(old.validators[0], id=it.id, public_key=it.public_key)
                for it in ledger.configuration.members
            )
            heirs.append(successor_of(old, last, seats, {}))
    assert heirs
    findings = []
    for genesis in heirs:
        context = replace(
            simulation.context,
            genesis=genesis,
            opening=opening_balances(genesis),
            inherited=Ledger(genesis).entries(),
        )
        suite = CheckSuite(context, CHECKS)
        books, start = suite.audit.books, genesis.predecessor.height
        books.counts["blocks"], register = start, Register(suite)
        for block in blocks[start:]:
            record = _record(block)
            suite.audit.on_block(record, block)
        found = [str(it) for check in suite.checks for it in check.findings]
        found += state_differences(books, ledger.entries())
        later = simulation.measurement.settlements.register.rows(books.today)
        if missing := _owed(register.rows(books.today)) - _owed(later):
            found.append(f"invents the obligations {missing}")
        if missing := _owed(it for it in later if it.ended_us is None) - _owed(
            register.rows(books.today)
        ):
            found.append(f"lacks the obligations {missing}")
        findings += [f"from block {start}: {it}" for it in found[:1]]
    return findings


def _owed(rows) -> set[tuple]:
    """The obligations that transactions created; coupons and redemptions depend on the clock."""
    kinds = ("trade", "payment", "allotment")
    owed = (row for row in rows if row.is_owed and row.kind in kinds)
    return {(row.kind, row.reference, *row.amounts.items()) for row in owed}


def _record(block):
    return SimpleNamespace(at_us=block.header.time_us, node="v0", sequence=block.header.height)


def test_money_checks_pass_on_a_ledger_that_starts_from_a_recovered_state() -> None:
    assert inherited_findings(2, 3) == []


def test_recovered_ledger_and_its_audit_inherit_debts_and_pledges() -> None:
    credit = ('workload[0].features=["credit"]', "workload[0].cycles=3")
    assert inherited_findings(1, 8, *credit) == []


def test_recovered_ledger_and_its_audit_keep_counts_and_holding_periods() -> None:
    limits = ('workload[0].features=["limits"]', "workload[0].cycles=3")
    assert inherited_findings(1, 8, *limits) == []


def test_recovered_ledger_and_its_audit_keep_shortfalls_and_halts() -> None:
    features = ('workload[0].features=["shortfalls", "halts"]', "workload[0].cycles=4")
    assert inherited_findings(1, 8, *features) == []


def test_urgent_payments_keep_their_turn_in_a_recovered_state() -> None:
    queues = ('workload[0].features=["queues"]', "workload[0].cycles=3")
    assert inherited_findings(3, 8, *queues) == []

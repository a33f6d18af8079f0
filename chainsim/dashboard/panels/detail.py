"""The dashboard's page of details on one validator: its host, timers, mempool, log and blocks.

Unlike the other panels, it reads the simulated node directly. The *host* is the node's machine.
"""

from collections.abc import Iterator

from chainsim.dashboard.model.facts import RunInfo
from chainsim.dashboard.panels.rows import Row, cells, heading, row, span
from chainsim.dashboard.sentences.wording import with_names
from chainsim.simulation.host import SimHost
from chainsim.simulation.world import World
from chainsim.support.text.names import node_display_name
from chainsim.support.text.quantities import seconds
from nodes.validator import Validator


def detail(world: World, info: RunInfo, id_: str, width: int, height: int) -> list[Row]:
    """Draws a validator's internal state; its log and blocks fill the remaining ``height``."""
    host = world.network.hosts[id_]
    rows = [heading(f"{id_}, {host.role} in {host.city}", width)]
    node = host.node
    if node is None:
        disk = host.disk
        rows.append(row(span(" the process is down; its disk keeps what it had synced", "bad")))
        rows.append(row(f" {disk.synced:,} writes were durable"))
        return rows
    wait = node.waits_for()  # type: ignore[attr-defined]
    if wait:
        rows.append(row(span(" waits for ", "head"), cells(with_names(wait), width - 12)))
    rows += _machine_rows(world, host)
    if not isinstance(node, Validator):
        rows.append(row(span(" a real process doesn't show its timers, mempool and log", "dim")))
        return rows
    rows += _timer_rows(world, host)
    rows += _mempool_rows(node, width)
    # Three rows are kept for the blocks.
    rows += _replica_rows(node, height - len(rows) - 3)
    rows += _chain_rows(node, info, height - len(rows))
    return rows


def _machine_rows(world: World, host: SimHost) -> Iterator[Row]:
    disk = host.disk
    busy_us = max(0, host.busy_until_us - world.now_us)
    cpu = "frozen" if host.paused else f"busy for {seconds(busy_us)}" if busy_us else "idle"
    # The host is a real process, whose CPU load is unknown.
    if host.REMOTE and not host.paused:
        cpu = "runs"
    yield row(
        span(" machine   ", "head"),
        f"CPU {cpu}, {host.ingress.waiting} events queued; disk {disk.synced:,} writes durable, "
        f"{disk.appended - disk.synced} not yet",
    )


def _timer_rows(world: World, host: SimHost) -> Iterator[Row]:
    armed = {event_id: key for key, event_id in host.timers.ids.items()}
    # An entry of the scheduler's heap is (time, priority, event id, action, payload).
    due = sorted((at, armed[id_]) for at, _, id_, _, _ in world.scheduler.heap if id_ in armed)
    words = [
        f"{':'.join(map(node_display_name, key))} in {seconds(max(0, at - world.now_us))}"
        for at, key in due
    ]
    if world.skipper.is_suspended:
        words.append("idle time is being skipped")
    elif world.skipper.empty_blocks.is_running:
        words.append("empty blocks are decided without simulating their votes")
    yield row(span(" timers    ", "head"), ", ".join(words) or span("none armed", "dim"))


def _mempool_rows(node: Validator, width: int) -> Iterator[Row]:
    pool = node.mempool
    oldest = ", ".join(
        f"{node_display_name(client)} {number}"
        for client, number in list(pool.oldest().items())[:8]
    )
    words = f"{pool.waiting:,} requests pending, {len(pool):,} not yet proposed"
    words += f"; oldest: {oldest}" if oldest else ""
    yield row(span(" mempool   ", "head"), cells(words, width - 12))


def _replica_rows(node: Validator, max_rows: int) -> Iterator[Row]:
    """Yields the rows in which the protocol's replica describes its own state."""
    for label, words in node.full.inside(max_rows):
        yield row(span(f" {label:<9} " if words else label, "head"), words) if label else row(words)


def _chain_rows(node: Validator, info: RunInfo, max_rows: int) -> Iterator[Row]:
    if max_rows < 2:
        return
    yield row(span(" blocks    ", "head"), f"{len(node.chain)} in the store; the last:")
    for block in node.chain.last(max_rows - 1):
        header = block.header
        signers = ", ".join(vote.sender for vote in block.certificate.votes)
        yield row(
            f" {header.height:>5} {header.hash[:4].hex()} state {header.state_root[:4].hex()} ",
            f"{len(block.batch.requests):>3} txs, ",
            info.say("view {}, COMMITs of ", block.certificate.view),
            span(signers, "dim"),
        )

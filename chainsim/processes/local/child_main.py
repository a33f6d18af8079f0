"""The main loop of a child process under ``run --real``, which runs nodes as real processes.

The parent sends commands to standard input: ``Prepare`` (the scenario), ``Open`` (create the nodes
and connect them), ``Start`` (boot them), and then transactions, faults and ``Read`` (report the
nodes' state). The child answers through its *journal*, a trace file that the parent reads.

Each node has a *driver*, which connects it to sockets, files and timers. All drivers share the
process's ``Conditions``, which apply the scenario's latencies and faults.

If the parent dies, standard input closes; the child then removes the network's files and exits.
"""

import gc
import os
import pickle
import shutil
from functools import partial
from math import inf
from typing import Final

import trio

from chainsim.processes.driver import Role, node_reports, snapshot
from chainsim.processes.endpoint import LOOPBACK
from chainsim.processes.frames import receive_frame
from chainsim.processes.journal import MAX_ENTRY_BYTES, Connected, Journal, Report
from chainsim.processes.local.commands import (
    REPORT_US,
    Command,
    Faults,
    GiveUpRequest,
    Open,
    Orders,
    Prepare,
    Read,
    Start,
    TimedOrder,
)
from chainsim.processes.local.conditions import Conditions
from chainsim.processes.local.faulty_driver import FaultyDriver
from chainsim.runs.assembly.setup import Setup
from chainsim.support import wall_clock
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import AccessChanged
from consensus.crypto import Signer
from consensus.types import NodeId
from nodes.client import Client
from nodes.observer import Observer
from nodes.validator import Validator


async def serve() -> None:
    """Executes the parent's commands until the pipe closes. Raises ``OSError`` if a disk fails."""
    pipe = trio.lowlevel.FdStream(os.dup(0))
    parent = os.getppid()
    prepare = await _next_command(pipe)
    if not isinstance(prepare, Prepare):
        return
    is_orphan = False
    try:
        setup = Setup(prepare.scenario, Recorder(), Conditions)
        gc.freeze()  # otherwise garbage collection would pause the nodes to scan all loaded modules
        opening = await _next_command(pipe)
        if isinstance(opening, Open):
            await ChildMain(prepare, setup, opening).run(pipe)
        # Wait for the parent to kill this process. If the pipe closes first, the parent has died.
        while await _next_command(pipe) is not None:
            pass
        is_orphan = True
    finally:
        if is_orphan or os.getppid() != parent or not prepare.folder.exists():
            shutil.rmtree(prepare.folder, ignore_errors=True)


async def _next_command(pipe: trio.abc.ReceiveStream) -> Command | None:
    """Reads the next command; None if the parent has closed the pipe."""
    try:
        command: Command = pickle.loads(await receive_frame(pipe, MAX_ENTRY_BYTES))
    except trio.BrokenResourceError:
        return None
    return command


class ChildMain:
    """Runs the drivers of all nodes in this child process."""

    def __init__(self, prepare: Prepare, setup: Setup, opening: Open) -> None:
        assert isinstance(setup.world, Conditions)
        self._prepare: Final = prepare
        self._setup: Final = setup
        self._conditions: Final = setup.world
        self._journal: Final = Journal(opening.journal)
        self._origin_ns: int | None = None
        self._sleep = trio.CancelScope()
        """Cancel scope whose deadline wakes the delivery loop."""
        peers = {id_: self._signers(id_)[0].public_key for id_ in self._conditions.sites}
        self._drivers: Final[dict[NodeId, FaultyDriver]] = {}
        for id_ in prepare.nodes:
            site = self._conditions.sites[id_]
            if site.keys is not None:
                site.keys.generations = opening.generations
            node = site.factory()
            assert isinstance(node, Validator | Client | Observer)
            self._drivers[id_] = FaultyDriver(
                Role(node, self._signers(id_), setup.spec, peers),
                prepare.folder / id_,
                self._journal,
                self._now_us,
                self._conditions,
                self._set_wake_up,
            )
            self._drivers[id_].user.signed_us.update(opening.open_requests[id_])
        self._booted: Final = trio.Event()

    def _signers(self, id_: NodeId) -> tuple[Signer, ...]:
        """Returns a node's private keys: all that a validator holds, or else its single key."""
        site, keys = self._conditions.sites[id_], self._setup.keys
        if site.keys is not None:
            return site.keys.held
        return (keys.party(site.party) if site.party else keys.validator(id_),)

    def _now_us(self) -> int:
        if self._origin_ns is None:
            return 0
        return max(0, wall_clock.common_ns() - self._origin_ns) // 1000

    async def run(self, pipe: trio.abc.ReceiveStream) -> None:
        """Executes commands until the last ``Read``, or until the parent exits."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._connect, nursery)
            while (command := await _next_command(pipe)) is not None:
                if isinstance(command, Read) and command.last:
                    break
                await self._execute(command, nursery)
            nursery.cancel_scope.cancel()
        if command is not None:
            self._conditions.follow(self._now_us(), ())  # end all faults
            for driver in self._drivers.values():
                driver.stop()
            self._write_snapshot()

    async def _execute(self, command: Command, nursery: trio.Nursery) -> None:
        match command:
            case Start(origin_ns=origin_ns, again=again):  # ``again``: the run has already begun
                self._origin_ns = origin_ns
                await trio.sleep(max(0, origin_ns - wall_clock.common_ns()) / 1e9)
                for driver in self._drivers.values():
                    driver.boot(self._now_us() if again else 0)
                    nursery.start_soon(driver.run)
                nursery.start_soon(self._delivery_loop)
                nursery.start_soon(self._report_loop)
                self._booted.set()
            case Orders(orders=orders):
                for order in orders:
                    unsigned = self._drivers[order.client].user.wanted
                    # The empty string means that no particular node must receive it.
                    unsigned[order.ticket] = order.operation, order.cosigners, ""
                nursery.start_soon(self._submit_orders, orders)
            case GiveUpRequest(client=client, number=number):
                nursery.start_soon(self._drivers[client].give_up, number)
            case Faults(active=active):
                self._conditions.follow(self._now_us(), active)
                self._set_wake_up()
                for driver in self._drivers.values():
                    driver.wake()
            case AccessChanged():
                self._setup.nodes.set_access(command)
            case _:  # a Read
                self._write_snapshot()

    async def _connect(self, nursery: trio.Nursery) -> None:
        """Listens and dials peers. Tells the parent if all are reached before the nodes boot."""
        drivers = self._drivers.values()
        for driver in drivers:
            if self._prepare.listener is not None:
                listener = trio.SocketListener(trio.socket.socket(fileno=self._prepare.listener))
                nursery.start_soon(trio.serve_listeners, driver.endpoint.answer, [listener])
            for peer in driver.role.calls:
                connect = partial(trio.open_tcp_stream, LOOPBACK, self._prepare.ports[peer])
                nursery.start_soon(driver.endpoint.call, peer, connect)
        while not self._booted.is_set():
            if all(peer in d.endpoint.connected for d in drivers for peer in d.role.calls):
                self._journal.add(Connected())
                self._journal.flush()
                return
            await trio.sleep(0.01)

    async def _submit_orders(self, orders: tuple[TimedOrder, ...]) -> None:
        """Submits each transaction at its scheduled time."""
        await self._booted.wait()
        for order in orders:
            while (wait_us := order.at_us - self._now_us()) > 0:
                await trio.sleep(wait_us / 1e6)
            driver = self._drivers[order.client]
            # After a restart, the client may already have recovered this request from its disk.
            if order.ticket in driver.user.wanted:
                await driver.submit(order.operation, order.cosigners, order.ticket)

    async def _delivery_loop(self) -> None:
        """Delivers messages when their simulated link delay has passed."""
        while True:
            self._conditions.scheduler.catch_up(self._now_us())
            with trio.CancelScope() as self._sleep:
                self._set_wake_up()
                await trio.sleep_forever()

    def _set_wake_up(self) -> None:
        """Makes the delivery loop wake when the earliest scheduled event is due."""
        heap = self._conditions.scheduler.heap
        wait_s = (heap[0][0] - self._now_us()) / 1e6 if heap else inf
        self._sleep.deadline = trio.current_time() + wait_s

    async def _report_loop(self) -> None:
        while True:
            self._report()
            await trio.sleep(REPORT_US / 1e6)

    def _report(self) -> None:
        """Writes the faults' effects, the nodes' status and the message counts to the journal."""
        for effects in self._conditions.touched():
            self._journal.add(effects)
        drivers, now_us = self._drivers.values(), self._now_us()
        traffic = sum((driver.traffic for driver in drivers), self._conditions.losses())
        cpu_us = wall_clock.cpu_ns() // 1000
        self._journal.add(Report(now_us, now_us, cpu_us, node_reports(drivers), traffic))
        self._journal.flush()

    def _write_snapshot(self) -> None:
        self._report()
        self._journal.add(snapshot(self._drivers.values()))
        self._journal.flush()

"""The read-only half of ``Cluster``, the simulated network that users drive step by step in tests.

Tests call these methods to look at validators, messages, balances and the trace. They refer to a
request by its *label*, a name that it gets when it is submitted. ``WrongUse`` reports a mistake in
the test itself.
"""

from __future__ import annotations

from collections import Counter
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, get_args

from msgspec.structs import replace

from chainsim.checks.results import reported
from chainsim.results.history.receipts import receipts_of
from chainsim.runs.build import Simulation
from chainsim.simulation.host import SimHost
from chainsim.support.text.hints import GivesHints
from chainsim.testing.arguments.transactions import Labels, Order
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.false_passes.counts import counts
from chainsim.testing.stepping.messages import MessageRow
from chainsim.testing.stepping.stepper import Stepper
from chainsim.testing.stepping.transcript import transcript
from chainsim.trace.records import Record
from consensus.accountability.rejections import Rejection
from consensus.declaring.lookup import PROTOCOLS
from consensus.misbehaviour import Misbehaviour
from consensus.types import quorum_size
from nodes.block import Block
from nodes.durable import Found
from nodes.ledger.context import TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import E_NONCE
from nodes.validator import Validator
from scenarios.errors import did_you_mean
from scenarios.faults import FAULTS
from scenarios.plan.attackers import client_parties
from scenarios.plan.node_names import NodeNames

if TYPE_CHECKING:
    from chainsim.api.contract_view import ContractView
    from chainsim.chain.browse.programme import Programme

Status = tuple[int, bool, int, int]
"""A validator's view, whether it is active in it, its height and its stable checkpoint."""
_LOSSES: Final = ("loss", "down", "overflow", "unknown", "coalesced", "disconnected", "reset")
"""The causes of lost messages, besides faults."""


class Standing(NamedTuple):
    """A snapshot of the running validators' views and heights, with the leader and the
    validator set."""

    statuses: dict[str, Status]
    leader: str
    quorum: int
    members: tuple[str, ...]

    def height(self, node: str) -> int | None:
        """A validator's last executed height; None while it is down."""
        if node not in self.statuses:
            return None
        _, _, height, _ = self.statuses[node]
        return height


class Readings(GivesHints):
    """The read-only methods of ``Cluster``; none changes the run."""

    _stepper: Stepper
    _labels: Labels
    _shown: Standing | None = None
    """If set, views, heights, leader, quorum and members are read from this snapshot. It is set
    while a test's wait condition is evaluated, so that it can't get ahead of the trace."""

    @property
    def _simulation(self) -> Simulation:
        """The current simulation. Replaying the test's operations creates a new one."""
        return self._stepper.simulation

    @property
    def nodes(self) -> tuple[str, ...]:
        """The validators, including those that have lost their seat. By default they lead in this
        order; ``consensus.leaders`` changes that."""
        return tuple(host.id for host in self._simulation.world.validators)

    @property
    def members(self) -> tuple[str, ...]:
        """The validators that have a vote now, whether they run or not: the newest validator set
        that has come into force."""
        if self._shown is not None:
            return self._shown.members
        history = self._simulation.measurement.history
        entered = history.epochs.of(max(history.entered))
        # The running validators know of an epoch before the trace does, but they may all lag.
        known = self._simulation.world.committee()
        return entered.ids if known is None or known.epoch < entered.epoch else known.ids

    @property
    def clients(self) -> tuple[str, ...]:
        """The parties that can send transactions."""
        listed = client_parties(self._simulation.scenario)
        return tuple((listed | self._simulation.clients).values())

    @property
    def now_us(self) -> int:
        """The current virtual time in microseconds."""
        return max(self._stepper.now_us, 0)

    @property
    def primary(self) -> str:
        """The leader of the highest active view."""
        if self._shown is not None:
            return self._shown.leader
        return self._simulation.world.primary().id

    leader = primary

    @property
    def quorum(self) -> int:
        """The number of votes that a decision needs, in the newest validator set."""
        if self._shown is not None:
            return self._shown.quorum
        world = self._simulation.world
        committee = world.committee()
        return quorum_size(committee.n if committee else world.seats, world.fault_bound)

    @property
    def views(self) -> dict[str, int]:
        """The current view of each running validator."""
        return {node: view for node, (view, _, _, _) in self._statuses().items()}

    @property
    def heights(self) -> dict[str, int]:
        """The last executed height of each running validator."""
        return {node: height for node, (_, _, height, _) in self._statuses().items()}

    @property
    def sent(self) -> Counter[str]:
        """Messages sent so far, per receiver, by type."""
        protocol = self._simulation.context.protocol
        types = () if protocol.opaque else tuple(protocol.types)  # opaque: its types are unknown
        return counts(self._simulation.world.messages().sent, types)

    @property
    def messages(self) -> list[MessageRow]:
        """The messages so far, one row for each receiver, as ``pandas.DataFrame`` takes them.
        Copies and skipped idle time have none. Raises ``WrongUse`` without ``messages=True``.

        A row has ``at_us``, ``from_``, ``to``, ``type``, ``view``, ``sequence``, the ``message``
        itself, and its ``fate``: ``delivered``, ``dropped``, or ``sent`` while it is under way or
        held. It also has the receiver's ``outcome``, ``reason``, ``kept_for`` and ``handled_us``.
        """
        if not self._simulation.recorder.messages:
            raise WrongUse("messages are not being kept: create the cluster with messages=True")
        return self._stepper.history.messages.rows()

    @property
    def dropped(self) -> Counter[str]:
        """Messages lost so far, by cause: the kind of a fault, ``loss``, ``down`` …"""
        return counts(self._simulation.world.messages().dropped_by_cause, (*_LOSSES, *FAULTS))

    @property
    def rejected(self) -> Counter[Rejection]:
        """Forgeries rejected so far, per receiver, by reason: ``not-a-member``, ``bad-signature``
        or ``forged-request``. A message that a link or ``mangle`` has corrupted is no forgery; see
        its ``reason`` in ``messages``. Raises ``WrongUse`` under a user's protocol."""
        if self._simulation.scenario.consensus.protocol not in PROTOCOLS:
            raise WrongUse(f"rejections are counted only under {', '.join(PROTOCOLS)}")
        return counts(self._simulation.world.rejected, get_args(Rejection))

    @property
    def evidence(self) -> tuple[Misbehaviour[Any], ...]:
        """The proofs of cheating so far: the first for each ``culprit`` and ``kind``, with the
        signed messages ``first`` and ``second``. ``result().fork`` has the culprits of a fork."""
        proofs = self._simulation.measurement.history.evidence.values()
        return tuple(proof for proof in proofs if proof is not None)

    @property
    def final(self) -> tuple[str, ...]:
        """The labels of the requests that became final at their clients, in that order."""
        return tuple(self._labels.of_sent(*request) for request in self._stepper.history.final)

    def chain(self, node: str) -> tuple[Block, ...]:
        """The blocks that a validator executed since its last boot, including replayed ones.
        Compare blocks by their ``hash``, because their certificates differ."""
        blocks = self._stepper.history.chain(self._chain_host(node).id)
        return tuple(replace(block, receipts=reported(block.receipts)) for block in blocks)

    def history(self, node: str) -> tuple[str, ...]:
        """The labels of all requests that a validator's chain executed, in order, even if it has
        restarted or fetched a state. One that is down still shows what it had executed, though its
        disk may lack that. Copies of a request, which the ledger skips, are left out."""
        node = self._id(node)
        process = self._chain_host(node).node
        live_tip = process.chain.tip_hash if isinstance(process, Validator) else b""
        labels = []
        for block in self._stepper.history.ancestry(node, live_tip=live_tip):
            for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
                if receipt.code != E_NONCE:
                    name = (request.operation, request.sender, request.number)
                    labels.append(self._labels.name(*name))
        return tuple(labels)

    def waiting(self, node: str) -> tuple[str, ...]:
        """The labels of the requests in a validator's pool, by client and number, until they
        are executed. A request that it has seen only in a proposal is not in its pool. Raises
        ``WrongUse`` while the validator is down."""
        validator = self._validator(node)
        if validator is None:
            if self._stepper.now_us < 0:  # no node has started yet
                return ()
            raise WrongUse(f"{node} is down and has no pool; c.heights lists those that run")
        requests = validator.mempool.requests()
        return tuple(
            self._labels.name(request.operation, request.sender, request.number)
            for request in requests
        )

    def disk(self, node: str) -> Found:
        """The records that a node would find if it booted after a power cut now: its vote ``log``
        and its ``blocks``. If it would find no usable disk, ``forgotten`` gives the reason.

        The log has ``AcceptedRecord``, ``PreparedRecord`` and the other types of
        ``consensus.records`` or ``consensus.qbft.records``; under Raft, ``Entry`` and
        ``TermAndVote`` of ``consensus.raft.log``."""
        return self._chain_host(node).disk.peek()

    def balance(self, account: str, asset: str = "", *, node: str | None = None) -> int:
        """An account's or party's free ``asset`` (default: the home currency), in minor units.

        It is read at ``node``, or else at the honest validator with the longest chain. Raises
        ``WrongUse`` for an account or asset that doesn't exist there.
        """
        asset = asset or self._simulation.genesis.currency
        ledger, later = self._latest_ledger(node)
        if ledger.get(kinds.ACCOUNT, account) is None:
            names = self._stepper.recording.live.planner.names
            with as_wrong_use():
                account = names.balance_account(account, asset, self._stepper.now_us)
        deltas = []
        for receipt in receipts_of(later):
            for posting in receipt.postings:
                if (posting.account, posting.asset, posting.partition) == (account, asset, "free"):
                    deltas.append(posting.delta)
        if not deltas:
            _check_names(ledger, account, asset)
        return ledger.balance(account, asset) + sum(deltas)

    def programme(self, *, node: str | None = None) -> Programme:
        """The use of the cap, the tokens and the licences, read at the same node as ``balance``."""
        from chainsim.chain.browse.days import Days
        from chainsim.chain.browse.programme import stored_programme
        from chainsim.chain.browse.programme_history import ProgrammeHistory
        from chainsim.chain.browse.programme_screen import programme_screen
        from chainsim.chain.browse.trades import stored_trades
        from chainsim.chain.state import LedgerState
        from chainsim.chain.writer import database_in_memory
        from chainsim.support.text.moments import clock_of
        from scenarios.plan.context import stated_prices

        simulation = self._simulation
        ledger = self._with_blocks(*self._latest_ledger(node))
        chain = max(map(self._stepper.history.ancestry, self._nodes_to_read(node)), key=len)
        state, now_us = LedgerState.of(ledger), simulation.world.now_us
        with database_in_memory(chain[: state.height]) as database:
            days = Days(database, state.genesis, clock_of(simulation.scenario))
            by_day = None
            if len(chain) >= state.height:
                date_at, stated = (
                    partial(days.date, end_us=now_us),
                    stated_prices(simulation.scenario),
                )
                by_day = ProgrammeHistory(database, state, date_at, now_us, stated)
            programme = stored_programme(
                database, state, (), by_day, stored_trades(database, state)
            )
        programme.draw_with(lambda _, limit: programme_screen(programme, limit))
        return programme

    def contract(self, name: str, *, node: str | None = None) -> ContractView:
        """A contract's tables and figures as attributes, with the types that its class declares.
        A table is a dict. Each access reads the ledger again, at the same node as ``balance``."""
        from chainsim.api.contract_view import ContractView, program_named

        with as_wrong_use():
            program = program_named(self._simulation.genesis, name)
        return ContractView(program, partial(self._latest_state, node))

    def _latest_state(self, node: str | None) -> TxContext:
        """A context that reads the ledger of ``_latest_ledger``, at its last block's time."""
        ledger, later = self._latest_ledger(node)
        time_us = 0
        if later:
            time_us = later[-1].header.time_us
        elif validator := self._validator(self._furthest(self._nodes_to_read(node))):
            time_us = validator.chain.tip_time_us
        return self._with_blocks(ledger, later).reader(time_us)

    def _with_blocks(self, ledger: Ledger, later: list[Block]) -> Ledger:
        """The ledger after further blocks. A copy executes them, so the run doesn't change."""
        if not later:
            return ledger
        simulation = self._simulation
        verifier = simulation.keys.scheme.verifier()
        copy = Ledger(simulation.genesis, None, verifier, simulation.context.protocol)
        copy.install(ledger.height, 0, *ledger.trees)
        for block in later:
            # The second argument should be the parent's time. The block's own time is never
            # earlier, and gives the same result.
            copy.execute_block(block.header.height, block.header.time_us, block.batch)
        return copy

    def _nodes_to_read(self, node: str | None) -> list[str]:
        nodes = sorted(self._simulation.context.honest) if node is None else [self._id(node)]
        if not nodes:
            raise WrongUse("no validator is honest: choose a ledger with node=")
        return nodes

    def _furthest(self, nodes: list[str]) -> str:
        return max(nodes, key=lambda id_: self._ledger(id_).height)

    def _latest_ledger(self, node: str | None) -> tuple[Ledger, list[Block]]:
        """Return the ledger of ``node``, or else the most advanced honest one. Also return the
        later blocks that this ledger lacks because the validator that executed them is down."""
        nodes = self._nodes_to_read(node)
        longest = self._furthest(nodes)
        ledger = self._ledger(longest)
        self._stepper.ledgers_read.add(longest)
        later = max((self._stepper.history.ancestry(id_, ledger.height) for id_ in nodes), key=len)
        return ledger, later

    def code(self, what: str | Order) -> str:
        """The receipt code of an order, or of the first request with the label ``what``; empty
        until it is executed."""
        if isinstance(what, Order):
            name = (what.transaction.encode(), what.client, self._labels.number(what))
            return self._stepper.history.codes.get(name, "")
        for (operation, party, number), code in self._stepper.history.codes.items():
            if self._labels.name(operation, party, number) == what:
                return code
        labels = [label for label, _ in self._labels.sent.values()]
        if what not in labels and str(what).rpartition("#")[0] not in self.clients:
            raise WrongUse(f'nothing was submitted as "{what}"{did_you_mean(str(what), labels)}')
        return ""

    @property
    def digest(self) -> str:
        """The hash of the run's main trace events so far; equal runs have equal digests."""
        return self._simulation.recorder.digest()

    @property
    def records(self) -> tuple[Record, ...]:
        """The trace records so far; includes each message if ``messages=True``."""
        return tuple(self._stepper.history.records)

    def transcript(self) -> str:
        """The trace so far as text; includes each message if ``messages=True``."""
        return transcript(self._stepper.history.records)

    def _id(self, node: str) -> str:
        """Resolve an alias to the id of the node that it means now. Unknown names are unchanged."""
        if node in self._simulation.world.network.hosts:
            return node
        return NodeNames.of(self._simulation.scenario).selector(str(node), self.primary)

    def _host(self, node: str) -> SimHost:
        host = self._simulation.world.network.hosts.get(self._id(node))
        if host is None or host.shadow_of is not None:
            raise WrongUse(f'unknown node "{node}"{did_you_mean(node, self._ledger_ids())}')
        return host

    def _chain_host(self, node: str) -> SimHost:
        host = self._host(node)
        if host.kind == "client":
            raise WrongUse(f"{node} is a client, and has no chain: name one of c.nodes")
        return host

    def _validator(self, node: str) -> Validator | None:
        """A validator's process; None while it is down. Raises ``WrongUse`` for other names."""
        if self._id(node) not in (known := self._ledger_ids()):
            raise WrongUse(f'unknown validator "{node}"{did_you_mean(str(node), known)}')
        process = self._host(node).node
        assert process is None or isinstance(process, Validator)
        return process

    def _ledger(self, node: str) -> Ledger:
        validator = self._validator(node)
        return self._opening_ledger if validator is None else validator.ledger

    @cached_property
    def _opening_ledger(self) -> Ledger:
        return Ledger(self._simulation.genesis)

    def _standing(self) -> Standing:
        return Standing(self._statuses(), self.leader, self.quorum, self.members)

    def _statuses(self) -> dict[str, Status]:
        if self._shown is not None:
            return self._shown.statuses
        return {host.id: host.node.status() for host in self._running()}  # type: ignore[union-attr]

    def _running(self) -> list[SimHost]:
        return [host for host in self._ledger_hosts() if host.node is not None]

    def _ledger_ids(self) -> list[str]:
        return [host.id for host in self._ledger_hosts()]

    def _ledger_hosts(self) -> list[SimHost]:
        """The hosts of the validators, and of their named twins."""
        world = self._simulation.world
        return [*world.validators, *world.faults.twins.named()]


def _check_names(ledger: Ledger, account: str, asset: str) -> None:
    """Raise ``WrongUse`` for a misspelt name, whose balance would otherwise read as zero."""
    if ledger.get(kinds.ACCOUNT, account) is None:
        accounts = [known.id for known in ledger.values(kinds.ACCOUNT)]
        raise WrongUse(f'unknown account "{account}"{did_you_mean(account, accounts)}')
    currencies = ledger.genesis.currencies
    if asset not in currencies and ledger.get(kinds.SERIES, asset) is None:
        assets = [*currencies, *(series.id for series in ledger.values(kinds.SERIES))]
        raise WrongUse(f'unknown asset "{asset}"{did_you_mean(asset, assets)}')

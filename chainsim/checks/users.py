"""Runs a user's own check: shows it blocks, votes and view changes, and records its failures.

The user subclasses ``chainsim.Check`` and defines any of the *hooks* ``on_block``, ``on_vote`` and
``on_view_change``. This adapter converts trace records to the simple values that the hooks take.

If the chain forks, the *suite* (the set of all checks) judges each branch separately. The user's
check is then restarted, and shown the blocks of the other branch.
"""

from collections import Counter, deque
from functools import partial
from typing import Final

from chainsim.checks.base import AtHeight, Text
from chainsim.checks.context import CheckContext
from chainsim.checks.money.audit import Audit
from chainsim.checks.results import ChainProperty, all_receipts, reported
from chainsim.support.guard import Guard
from chainsim.support.text.quantities import plural
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached, Signed
from consensus.errors import ReturnedValue
from consensus.types import Sequence
from nodes.block import Block
from scenarios.user_code import users_checks
from scenarios.user_code.users_checks import Holdings, ViewChange, Vote, find_check, hooks_of

NOUNS: Final = {"on_block": "block", "on_vote": "vote", "on_view_change": "view-change step"}
STARTED: Final = "view-change-started"
ENTERED: Final = "new-view-entered"


class UsersCheck(ChainProperty):
    """Runs the user's check called ``name`` within the suite. An exception in it ends the run."""

    def __init__(self, context: CheckContext, name: str) -> None:
        super().__init__(context)
        self.name = name  # type: ignore[misc]
        self._hooks: Final = hooks_of(find_check(name))
        self._guard: Final = Guard()
        """Calls the user's code."""
        self._has_raised = False
        self._steps: Final[list[Signed | Reached]] = []
        """All votes and view changes so far, kept to be shown again after a restart."""
        self._begin()

    def _begin(self) -> None:
        """Create a fresh instance of the user's class, and start again from the genesis."""
        assert self.context.genesis is not None
        self._check = self._guard.call(find_check(self.name))
        self._calls = Counter[str]()
        # Replay the blocks into a private copy of the ledger's state (``Audit.books``). The suite's
        # copy may be several blocks ahead, and is not kept up in a run without assets.
        self._audit = Audit(self.context, self.context.genesis, (), trusts_queue=True)
        self._early_blocks: dict[Sequence, tuple[Executed, Block]] = {}
        """Blocks that were reported before their predecessors, by height."""
        self._height: Sequence = 0
        self._asked: set[tuple[str, str]] = set()
        """The (kind, name) of each party, account or asset that the user's check has looked up."""
        self._to_replay = deque(self._steps)

    def restarted(self) -> UsersCheck:
        """Start over for another branch of a fork. The recorded votes and view changes are shown
        again, interleaved by time with that branch's blocks."""
        if "on_block" in self._hooks:
            self.findings, self._breaches = [], 0
            self._begin()
        return self

    def catch_up(self) -> None:
        """Show the recorded votes and view changes that are still to be shown again."""
        while self._to_replay:
            self._forward_step(self._to_replay.popleft())

    def listen(self, recorder: Recorder) -> None:
        if "on_vote" in self._hooks:
            types = [vote.TYPE for vote in self.context.protocol.votes]
            recorder.subscribe(Signed, self._on_step, types)
        if "on_view_change" in self._hooks:
            recorder.subscribe(Reached, self._on_step, (STARTED, ENTERED))

    def _on_step(self, record: Signed | Reached) -> None:
        if "on_block" in self._hooks:
            self._steps.append(record)
        self._forward_step(record)

    def _forward_step(self, record: Signed | Reached) -> None:
        if isinstance(record, Signed):
            self._on_vote(record)
        else:
            self._on_view(record)

    def on_block(self, record: Executed, block: Block) -> None:
        if "on_block" not in self._hooks:
            return
        while self._to_replay and self._to_replay[0].at_us <= record.at_us:
            self._forward_step(self._to_replay.popleft())
        self._early_blocks[record.sequence] = record, block
        while self._height + 1 in self._early_blocks:
            self._height += 1
            self._forward_block(*self._early_blocks.pop(self._height))

    def _forward_block(self, record: Executed, block: Block) -> None:
        self._audit.on_block(record, block)
        books = self._audit.books
        # A check may keep a block to compare it with a later one, so it gets copies.
        holdings = Holdings(
            parties=books.parties.copy(),
            accounts_of=books.accounts_of,  # later accounts have no balance in this copy
            balances=books.balances.copy(),
            supply=dict(books.supply),
            asked=self._asked,
        )
        shown = users_checks.Block(
            at_us=record.at_us,
            height=record.sequence,
            digest=record.batch_digest.hex(),
            receipts=reported(all_receipts(block)),
            series=tuple(books.securities),
            _holdings=holdings,
        )
        self._call("on_block", shown, record)

    def _on_vote(self, record: Signed) -> None:
        vote = Vote(
            at_us=record.at_us,
            validator=record.node,
            type=record.type,
            view=record.view,
            height=record.sequence,
            digest=record.digest.hex(),
        )
        self._call("on_vote", vote, record)

    def _on_view(self, record: Reached) -> None:
        if record.view == 0:  # QBFT returns to round 0 after a block, which replaces no leader
            return
        change = ViewChange(
            at_us=record.at_us,
            validator=record.node,
            view=record.view,
            height=record.sequence,
            entered=record.event == ENTERED,
        )
        self._call("on_view_change", change, record)

    def _call(self, hook: str, event: object, record: AtHeight) -> None:
        # After an exception, the suite still feeds in its remaining records, so that the other
        # checks can report. The broken check must not be called again.
        if self._has_raised or record.node not in self.context.honest:
            return
        self._calls[hook] += 1
        self._check._on_failure = partial(self._fail, record)  # noqa: SLF001  (hidden from users)
        self._has_raised = True  # Stays set if the hook raises.
        if self._guard.call(getattr(self._check, hook), event) is not None:
            raise ReturnedValue(
                f"{hook} of the check {self.name} must not return or yield a value; "
                "call self.fail(message) to report a violation"
            )
        self._has_raised = False

    def _fail(self, record: AtHeight, message: object) -> None:
        if unknown := self._unknown_name():  # a misspelt name reads as zero, and may be the cause
            message = f"{message} (the check asked about {unknown}, which does not exist)"
        # The user's message is passed as an argument, so that its words are never rewritten.
        self.fail_at(record, Text("{}", str(message)))

    def empty(self) -> str:
        """Return the reason why the check can give no verdict, or "" if it can."""
        if not self._calls:
            nouns = " or ".join(NOUNS[hook] for hook in self._hooks)
            remedy = (
                "a workload"
                if {"on_block", "on_vote"}.intersection(self._hooks)
                else 'a fault that stops the leader, or forbid them by "view changes <= 0" instead'
            )
            return f"the run had no {nouns}; add {remedy}"
        if self._early_blocks:
            return f"no honest validator has reported block {self._height + 1}"
        if unknown := self._unknown_name():
            return f"it asked about {unknown}, which the ledger never had; correct the name"
        return ""

    def _unknown_name(self) -> str:
        """A party, account or asset that the check asked about, and that doesn't exist so far."""
        books = self._audit.books
        assets = {*books.genesis.currencies, *books.securities, *books.supply}
        known = {"party": books.parties.keys(), "account": books.accounts.keys(), "asset": assets}
        for kind, name in sorted(self._asked, key=str):
            if name not in known[kind]:
                return f'the {kind} "{name}"'
        return ""

    def held(self) -> str:
        """Describe what a passed check has examined, such as "12 blocks, 96 votes"."""
        return ", ".join(plural(self._calls[hook], NOUNS[hook]) for hook in self._hooks)

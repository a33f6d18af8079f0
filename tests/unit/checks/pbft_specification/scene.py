"""A scripted run for the specification, with n validators of which some may be Byzantine."""

from collections.abc import Iterable

from chainsim.checks.pbft_specification import (
    Block,
    Certificate,
    Facts,
    NewView,
    Request,
    Specification,
    Statement,
    ViewChange,
)
from chainsim.checks.pbft_specification.facts import Validator

NULL = b"null"
K, L = 2, 4
Kind = str


class Scene:
    """Feeds scripted steps to the specification and returns its verdicts."""

    def __init__(
        self,
        n: int = 4,
        byzantine: Iterable[str] = (),
        status_us: int = 0,
        waived: Iterable[int] = (),
    ) -> None:
        self.names = tuple(f"r{i}" for i in range(n))
        bad = set(byzantine)
        self.honest = tuple(name for name in self.names if name not in bad)
        self.facts = Facts(self.names, self.honest, K, L, NULL, status_us=status_us, waived=waived)
        self.rules = Specification(self.facts)

    def __getitem__(self, name: str) -> Validator:
        return self.facts.validators[name]

    def others(self, name: str) -> tuple[str, ...]:
        return tuple(other for other in self.names if other != name)

    def primary(self, view: int) -> str:
        return self.names[view % len(self.names)]

    # -- votes ------------------------------------------------------------------------------

    def proposes(self, view: int, sequence: int, digest: bytes, to: Iterable[str] = ()) -> str:
        """Deliver the primary's proposal to ``to``, by default to all honest validators."""
        primary = self.primary(view)
        fault = ""
        if primary in self.honest:
            fault = self.rules.accepts(self[primary], view, sequence, digest)
            fault = fault or self.sends(primary, "pre-prepare", view, sequence, digest)
        self.heard(primary, "pre-prepare", view, sequence, digest, to)
        return fault

    def sends(self, name: str, kind: Kind, view: int, sequence: int, digest: bytes) -> str:
        fault = self.rules.sends(self[name], kind, 0, view, sequence, digest)
        if kind == "commit" and not fault:
            self.facts.sent.setdefault((name, (kind, 0, view, sequence, digest)), set()).add(b"")
        return fault

    def heard(
        self,
        signer: str,
        kind: Kind,
        view: int,
        sequence: int,
        digest: bytes,
        by: Iterable[str] = (),
    ) -> None:
        statement: Statement = (kind, 0, view, sequence, digest)
        for name in tuple(by) or self.honest:
            self.rules.receives(self[name], signer, statement)

    def votes(self, kind: Kind, view: int, sequence: int, digest: bytes, *signers: str) -> str:
        """Send a vote from each of ``signers`` to all honest validators."""
        for signer in signers:
            if signer in self.honest:
                fault = self.sends(signer, kind, view, sequence, digest)
                if fault:
                    return fault
            self.heard(signer, kind, view, sequence, digest)
        return ""

    def prepared(self, view: int, sequence: int, digest: bytes) -> None:
        """Make all honest validators prepare a batch and send their COMMITs."""
        assert self.proposes(view, sequence, digest) == ""
        where = (view, sequence, digest)
        backups = [name for name in self.honest if name != self.primary(view)]
        for name in backups:
            assert self.rules.accepts(self[name], *where) == ""
        assert self.votes("prepare", *where, *backups) == ""
        for name in self.honest:
            assert self.rules.prepares(self[name], *where) == ""
        assert self.votes("commit", *where, *self.honest) == ""

    def decided(self, view: int, sequence: int, digest: bytes) -> None:
        """Make all honest validators prepare, commit and execute a batch."""
        self.prepared(view, sequence, digest)
        for name in self.honest:
            assert self.rules.commits(self[name], view, sequence, digest) == ""
            assert self.executes(name, sequence, digest, view) == ""

    def executes(
        self,
        name: str,
        sequence: int,
        digest: bytes,
        view: int = 0,
        *,
        signers: Iterable[str] | None = None,
        state: bytes = b"",
        requests: tuple[Request, ...] = (),
        replayed: bool = False,
        schedules: bool = False,
        successors: tuple[str, ...] = (),
    ) -> str:
        vote = ("commit", self.facts.era_at(sequence).epoch, view, sequence, digest)
        block = Block(
            sequence,
            b"h%d" % (sequence - 1),
            digest,
            b"h%d" % sequence,
            state or b"s%d" % sequence,
            b"r%d" % sequence,
            tuple((s, vote, b"") for s in (self.honest if signers is None else signers)),
            view,
            requests,
            schedules,
            successors,
        )
        return self.rules.executes(self[name], block, replayed)

    def vouched(self, sequence: int, *signers: str, digest: bytes = b"cp") -> None:
        """Send a CHECKPOINT from each of ``signers`` to all honest validators."""
        for signer in signers:
            if signer in self.honest:
                fault = self.rules.sends(self[signer], "checkpoint", 0, 0, sequence, digest)
                assert fault == ""
            self.heard(signer, "checkpoint", 0, sequence, digest)

    # -- views --------------------------------------------------------------------------------

    def certificate(self, view: int, sequence: int, digest: bytes, *voters: str) -> Certificate:
        vote = ("prepare", 0, view, sequence, digest)
        names = voters or [n for n in self.names if n != self.primary(view)][:2]
        votes = tuple((name, vote) for name in names)
        return Certificate(view, sequence, digest, self.primary(view), votes)

    def leaves(self, name: str, view: int, *prepared: Certificate, stable: int = 0) -> ViewChange:
        """Make a validator time out and broadcast its VIEW-CHANGE."""
        message = self.view_change(name, view, *prepared, stable=stable)
        if name in self.honest:
            self.rules.timer(self[name], "request")
            assert self.rules.leaves(self[name], view) == ""
            assert self.rules.sends(self[name], "view-change", 0, view, 0, message.name) == ""
            assert self.rules.sends_view_change(self[name], message) == ""
        for other in self.honest:
            self.rules.receives_view_change(self[other], message)
        return message

    def view_change(
        self, name: str, view: int, *prepared: Certificate, stable: int = 0
    ) -> ViewChange:
        proof = tuple((n, stable, b"cp") for n in self.names[:3]) if stable else ()
        label = f"{name} wants {view}: {prepared}".encode()
        return ViewChange(name, label, 0, view, stable, proof, prepared)

    def new_view(self, view: int, changes: Iterable[ViewChange], *order: bytes) -> NewView:
        """Build a NEW-VIEW that re-proposes the digests ``order`` from sequence 1 on."""
        primary = self.primary(view)
        proposals = tuple((primary, view, n, digest) for n, digest in enumerate(order, 1))
        named = tuple((change.sender, change.name) for change in changes)
        return NewView(primary, f"NEW-VIEW {view} {order}".encode(), 0, view, named, proposals)

    def receives_new_view(self, message: NewView) -> None:
        for name in self.honest:
            self.rules.receives_new_view(self[name], message)

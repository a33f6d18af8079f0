"""Rules 33 and 34: valid evidence verifies, and nothing else does."""

from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from chainsim.results.history.evidence import EvidenceFile, Origin, evidence_file, judge
from consensus.accountability.evidence import public_rules, verify
from consensus.crypto import FastScheme, Scheme, Verifier
from consensus.messages import (
    Batch,
    Checkpoint,
    Commit,
    ConsensusMessage,
    Message,
    NewView,
    Prepare,
    PrePrepare,
    ViewChange,
    signed,
)
from consensus.misbehaviour import Misbehaviour
from consensus.pbft.evidence import KINDS
from consensus.types import Committee
from tests.unit.evidence.cases import (
    CASES,
    CHAIN,
    WINDOW,
    A,
    B,
    bogus,
    forgotten,
    rules,
    two,
    view_changes,
    vote,
    voters,
)
from tests.unit.pbft.bench import Bench
from tests.unit.pbft.view_messages import certificate, new_view, view_change


class Shared:
    """The workbench's own scheme, which holds its secrets."""

    name = "fast"

    def __init__(self, bench: Bench) -> None:
        self._verifier = bench.verifier

    def signer(self, seed: bytes) -> Any:
        raise AssertionError("nobody signs here")

    def verifier(self) -> Verifier:
        return self._verifier


def content(bench: Bench, what: Misbehaviour) -> EvidenceFile:
    scheme: Scheme = Shared(bench)
    origin = Origin(chain=CHAIN, committees={0: bench.committee}, window=WINDOW, scheme=scheme)
    made = evidence_file(what, origin)
    assert made is not None
    return made


def test_every_kind_of_misbehaviour_has_a_test_case() -> None:
    assert {name.split(":")[0] for name in CASES} == set(KINDS)


@pytest.mark.parametrize("case", CASES)
def test_rule_33_valid_evidence_verifies_and_names_the_culprit(case: str) -> None:
    bench = Bench(4)
    what = CASES[case](bench)
    verdict = verify(what, rules(bench))
    assert verdict.holds, verdict.why
    assert what.culprit in verdict.why


def leaves(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[tuple[Any, ...], Any]]:
    """Every plain value in a tree of dicts and lists, with the way to it."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from leaves(inner, (*path, key))
    elif isinstance(value, list | tuple):
        for index, inner in enumerate(value):
            yield from leaves(inner, (*path, index))
    else:
        yield path, value


def changes(value: Any) -> Iterator[Any]:
    """Values that differ from ``value`` in one place."""
    if isinstance(value, bytes):
        for index in range(len(value)):
            yield value[:index] + bytes([value[index] ^ 1 << index % 8]) + value[index + 1 :]
        yield value[:-1]
    elif isinstance(value, str):
        yield from (value + "x", "r0" if value != "r0" else "r1")
    elif isinstance(value, int):
        yield from (value + 1, value - 1)
    elif value is None:
        yield msgspec.to_builtins(Batch(0, ()), builtin_types=(bytes,))


def put(tree: Any, path: tuple[Any, ...], value: Any) -> Any:
    """A copy of the tree with another value at one place."""
    if not path:
        return value
    head, *rest = path
    if isinstance(tree, dict):
        return {**tree, head: put(tree[head], tuple(rest), value)}
    copy = list(tree)
    copy[head] = put(copy[head], tuple(rest), value)
    return copy


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_rule_33_evidence_with_any_altered_field_fails_verification(case: str) -> None:
    """The file's checksum is recomputed after each change, so only signatures can reject it."""
    bench = Bench(4)
    whole = content(bench, CASES[case](bench))
    scheme = Shared(bench)
    assert judge(whole, scheme).holds
    tree = msgspec.to_builtins(whole, builtin_types=(bytes,))
    culprit = bench.committee.index(whole.culprit)
    bound = [
        (path, value)
        for path, value in leaves(tree)
        if path[0] in ("misbehaviour", "chain", "epoch", "culprit", "kind")
        or path[:2] == ("committee", culprit)
    ]
    tried = 0
    for path, value in bound:
        for changed in changes(value):
            try:
                altered = msgspec.convert(
                    put(tree, path, changed), EvidenceFile[ConsensusMessage], builtin_types=(bytes,)
                ).sealed()
            except msgspec.ValidationError:
                continue  # no message any more
            tried += 1
            verdict = judge(altered, scheme)
            assert not verdict.holds, (path, verdict.why)
    assert tried > 200


def test_rule_33_message_pairs_that_honest_validators_sign_are_not_evidence() -> None:
    bench = Bench(4)
    batch = Batch(0, (bench.request(1),))
    shown = certificate(bench, batch)
    repeated = vote(bench, Commit, "r3", A)
    later = vote(bench, Commit, "r3", B, view=1)
    honest = [
        Misbehaviour("conflicting-commit", "r3", repeated, repeated),  # type: ignore[arg-type]
        Misbehaviour("conflicting-commit", "r3", repeated, later),  # type: ignore[arg-type]
        Misbehaviour(
            "contradicted-commit",
            "r3",
            repeated,  # type: ignore[arg-type]
            vote(bench, Prepare, "r3", A),  # type: ignore[arg-type]
        ),
        Misbehaviour(
            "forgotten-commit",
            "r3",
            vote(bench, Commit, "r3", batch.digest),  # type: ignore[arg-type]
            view_change(bench, "r3", 1, (shown,)),
        ),
        Misbehaviour(
            "forgotten-commit",
            "r3",
            vote(bench, Commit, "r3", A, view=2),  # type: ignore[arg-type]
            view_change(bench, "r3", 1),
        ),
    ]
    for what in honest:
        assert not verify(what, rules(bench)).holds, what.kind


def test_rule_33_honest_new_view_is_not_evidence_even_with_view_changes_omitted() -> None:
    bench = Bench(4)
    proofs = voters(bench)
    honest = new_view(bench, proofs)  # type: ignore[arg-type]
    for kept in range(len(proofs) + 1):
        what = Misbehaviour("bogus-new-view", "r1", honest, honest, tuple(proofs[:kept]))  # type: ignore[arg-type]
        assert not verify(what, rules(bench)).holds


def test_rule_33_tampering_with_unsigned_content_cannot_frame_a_primary() -> None:
    """A relay puts a batch into a header, or breaks a VIEW-CHANGE's own signature."""
    bench = Bench(4)
    proofs = voters(bench)
    honest = new_view(bench, proofs)  # type: ignore[arg-type]
    padded = msgspec.structs.replace(
        honest,
        pre_prepares=tuple(p.with_batch(Batch(0, ())) for p in honest.pre_prepares),
    )
    first = proofs[0]
    broken = msgspec.structs.replace(first, signature=bytes(len(first.signature)))  # type: ignore[attr-defined]
    for message, named, why in (
        (padded, (), "carries a batch, which no signature covers"),
        (honest, (broken,), "signature of the VIEW-CHANGE does not verify"),
        (honest, (broken, *proofs[1:]), "signature of the VIEW-CHANGE does not verify"),
    ):
        verdict = verify(
            Misbehaviour("bogus-new-view", "r1", message, message, named), rules(bench)
        )
        assert not verdict.holds
        assert why in verdict.why


def test_rule_33_evidence_against_a_non_member_or_of_unknown_kind_is_rejected() -> None:
    bench = Bench(4)
    true = two(bench, PrePrepare)
    strange = msgspec.structs.replace(true, kind="slander")
    assert "no kind" in verify(strange, rules(bench)).why
    few = Committee(0, bench.committee.members[1:])
    other = msgspec.structs.replace(rules(bench), committee=few)
    assert "no member" in verify(true, other).why


def test_rule_33_evidence_from_another_chain_or_epoch_is_rejected() -> None:
    bench = Bench(4)
    elsewhere = [
        signed(Commit(chain, epoch, "r3", 0, 1, digest), bench.signers["r3"])
        for chain, epoch in ((b"x" * 32, 0), (CHAIN, 1))
        for digest in (A, B)
    ]
    for first, second in (elsewhere[:2], elsewhere[2:]):
        assert not verify(
            Misbehaviour("conflicting-commit", "r3", first, second), rules(bench)
        ).holds


def test_rule_27_evidence_checks_an_epochs_first_checkpoint_with_the_previous_committee() -> None:
    """An honest new primary counts VIEW-CHANGEs whose C the old committee signed."""
    bench = Bench(4)
    before = Committee(0, bench.committee.members)
    after = Committee(1, bench.committee.members)
    began = tuple(
        signed(Checkpoint(CHAIN, 0, id_, 40, A), bench.signers[id_]) for id_ in ("r0", "r1", "r2")
    )
    proofs = tuple(
        signed(ViewChange(CHAIN, 1, id_, 1, 40, began, ()), bench.signers[id_])
        for id_ in ("r0", "r1", "r2")
    )
    named = tuple((vc.sender, vc.digest_bytes) for vc in proofs)
    message = signed(NewView(CHAIN, 1, "r1", 1, named, ()), bench.signers["r1"])
    what = Misbehaviour("bogus-new-view", "r1", message, message, proofs)
    known = public_rules(CHAIN, after, before, WINDOW, bench.verifier, KINDS)
    assert not verify(what, known).holds
    whole = Origin(
        chain=CHAIN, committees={0: before, 1: after}, window=WINDOW, scheme=Shared(bench)
    )
    assert evidence_file(what, whole) is None
    extra = signed(PrePrepare(CHAIN, 1, "r1", 1, 41, A), bench.signers["r1"])
    forgery = signed(msgspec.structs.replace(message, pre_prepares=(extra,)), bench.signers["r1"])
    true = evidence_file(Misbehaviour("bogus-new-view", "r1", forgery, forgery, proofs), whole)
    assert true is not None
    assert judge(true, Shared(bench)).holds
    assert not judge(msgspec.structs.replace(true, committee_before=()), Shared(bench)).holds


def test_fast_signature_evidence_fails_without_the_schemes_secrets() -> None:
    bench = Bench(4)
    whole = content(bench, bogus(bench, ()))
    assert not judge(whole, FastScheme()).holds


def test_rule_34_view_change_need_only_report_uncheckpointed_commits_of_earlier_views() -> None:
    bench = Bench(4)
    true = forgotten(bench)
    assert isinstance(true.first, Commit)
    changed: list[Message] = [
        signed(
            msgspec.structs.replace(true.first, view=view, sequence=sequence), bench.signers["r3"]
        )
        for view, sequence in ((2, 1), (3, 1), (0, 0))
    ]
    for commit in changed:
        what = msgspec.structs.replace(true, first=commit)
        assert not verify(what, rules(bench)).holds
    assert verify(view_changes(bench), rules(bench)).holds


def test_rule_33_evidence_with_messages_of_the_wrong_type_is_rejected() -> None:
    bench = Bench(4)
    mislabelled = msgspec.structs.replace(two(bench, Prepare), kind="conflicting-commit")
    only_prepared = msgspec.structs.replace(forgotten(bench), first=vote(bench, Prepare, "r3", A))
    assert not verify(mislabelled, rules(bench)).holds
    assert not verify(only_prepared, rules(bench)).holds


@pytest.mark.parametrize(("sender", "holds"), [("r1", True), ("r2", False)])
def test_rule_33_malformed_new_view_convicts_only_the_views_primary(
    sender: str, holds: bool
) -> None:
    bench = Bench(4)
    message = signed(NewView(CHAIN, 0, sender, 1, (), ()), bench.signers[sender])
    assert (
        verify(Misbehaviour("bogus-new-view", sender, message, message), rules(bench)).holds
        == holds
    )


@pytest.mark.parametrize(("count", "holds"), [(WINDOW, False), (WINDOW + 1, True)])
def test_rule_33_new_view_with_more_proposals_than_the_window_needs_no_further_proof(
    count: int, holds: bool
) -> None:
    bench = Bench(4)
    evidence = bogus(bench, tuple((sequence + 1, A) for sequence in range(count)))
    assert verify(msgspec.structs.replace(evidence, proofs=()), rules(bench)).holds == holds

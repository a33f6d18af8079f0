"""Rule 22: a state tree travels in pieces that are checked one by one, and only what differs."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nodes import tree_pieces
from nodes.state_tree import StateTree
from nodes.tree_pieces import PIECE_BYTES, Piece, TreeAssembler, cut

keys = st.integers(0, 400).map(lambda n: b"key-%d" % n)
maps = st.dictionaries(keys, st.binary(max_size=4), max_size=60)


def tree_of(items: dict[bytes, bytes]) -> StateTree:
    return StateTree().update(items.items())


def large(count: int, size: int = 200) -> StateTree:
    return tree_of({b"account-%d" % n: b"%d" % n * size for n in range(count)})


def solve(puzzle: TreeAssembler, source: StateTree) -> list[str]:
    """Fetch all missing pieces from ``source``; return the requested prefixes in order."""
    asked = []
    while not puzzle.complete:
        prefix = next(iter(puzzle.missing))
        piece = cut(source, prefix)
        assert piece is not None
        assert puzzle.add(prefix, piece)
        asked.append(prefix)
    return asked


@pytest.mark.slow
@given(maps, maps)
def test_rule_22_state_transfer_rebuilds_the_target_from_any_starting_tree(
    own: dict[bytes, bytes], wanted: dict[bytes, bytes]
) -> None:
    source = tree_of(wanted)
    puzzle = TreeAssembler(source.root, tree_of(own))
    solve(puzzle, source)
    assert puzzle.tree().root == source.root
    assert dict(puzzle.tree().items()) == wanted


@pytest.mark.slow
@given(maps, st.dictionaries(keys, st.none() | st.binary(max_size=4), max_size=12))
def test_tree_diff_contains_exactly_the_changed_entries(
    before: dict[bytes, bytes], changes: dict[bytes, bytes | None]
) -> None:
    first = tree_of(before)
    second = first.update(changes.items())
    found = dict(first.changes_to(second))
    assert first.update(found.items()).root == second.root
    wanted = {k: v for k, v in changes.items() if before.get(k) != v}
    assert found == wanted  # nothing that is the same in both


def test_rule_22_pieces_are_bounded_and_small_subtrees_travel_whole() -> None:
    source = large(1_000)
    puzzle = TreeAssembler(source.root)
    asked = solve(puzzle, source)
    assert puzzle.tree().root == source.root
    sizes = [len(cut(source, prefix) or b"") for prefix in asked]
    assert max(sizes) < PIECE_BYTES * 1.1
    assert len(asked) < 300  # not a piece for every leaf


def test_rule_22_leaf_larger_than_the_piece_limit_is_transferred() -> None:
    source = tree_of({b"a": b"x" * 2 * PIECE_BYTES, b"b": b"y", b"c": b"z"})
    puzzle = TreeAssembler(source.root)
    solve(puzzle, source)
    assert dict(puzzle.tree().items())[b"a"] == b"x" * 2 * PIECE_BYTES


@pytest.mark.slow
def test_rule_22_state_transfer_requests_only_differing_subtrees() -> None:
    own = large(5_000)
    source = own.update([(b"account-77", b"changed"), (b"new", b"account")])
    whole = len(solve(TreeAssembler(source.root), source))
    asked = len(solve(TreeAssembler(source.root, own), source))
    assert whole > 250
    assert asked <= 6  # the branches and leaves on two paths
    assert not solve(TreeAssembler(own.root, own), own)


@pytest.mark.slow
def test_rule_22_fetched_pieces_are_reused_for_a_newer_target() -> None:
    early = large(5_000)
    late = early.update([(b"account-77", b"changed")])
    first = TreeAssembler(early.root)
    solve(first, early)
    second = TreeAssembler(late.root)
    second.resume(first)
    assert len(solve(second, late)) <= 4
    assert second.tree().root == late.root


@pytest.mark.parametrize("count", [3, 1_000])
def test_rule_22_corrupt_piece_is_refused_at_any_depth(count: int) -> None:
    source = large(count)
    puzzle = TreeAssembler(source.root)
    while not puzzle.complete:
        prefix = next(iter(puzzle.missing))
        piece = cut(source, prefix)
        assert piece is not None
        decoded = tree_pieces._DECODER.decode(piece)
        for wrong in wrong_pieces(decoded):
            assert not puzzle.add(prefix, tree_pieces.encode(wrong))
        for junk in (b"", b"\xff", piece[:-1], piece + b"\x00"):
            assert not puzzle.add(prefix, junk)
        assert not puzzle.add(prefix + "0", piece)
        assert puzzle.add(prefix, piece)
    assert puzzle.tree().root == source.root


def wrong_pieces(piece: Piece) -> list[Piece]:
    if piece.leaves:
        (key, value), *rest = piece.leaves
        return [
            Piece(((key, value + b"!"), *rest)),
            Piece(((key + b"!", value), *rest)),
            Piece(((b"more", b""), *piece.leaves)),
            Piece((*piece.leaves, piece.leaves[0])),
            Piece(tuple(rest)),
            Piece(),
        ]
    hashes = piece.children
    return [
        Piece((), piece.bitmap, (bytes(32), *hashes[1:])),
        Piece((), piece.bitmap, hashes[1:]),
        Piece((), piece.bitmap << 1, hashes),
        Piece((), piece.bitmap, (b"short", *hashes[1:])),
        Piece((), 0, ()),
    ]

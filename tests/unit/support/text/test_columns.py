"""The alignment of plain text in columns."""

from chainsim.support.text.columns import align_columns


def test_aligned_pads_every_cell_but_the_last_to_the_widest_of_its_column():
    assert align_columns([("a", "bbb", "c"), ("dd", "", "ee")]) == ["a   bbb  c", "dd       ee"]
    assert align_columns([]) == []

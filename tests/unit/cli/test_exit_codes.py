"""Precedence of exit codes when several outcomes apply."""

import pytest

from chainsim.support.exit_codes import ExitCode, decisive_exit_code


@pytest.mark.parametrize(
    ("codes", "expected"),
    [
        ((), 0),
        ((0, 1), 1),
        ((1, 4), 4),
        ((4, 3), 3),
        ((3, 5), 5),
        ((5, 2), 2),
        ((2, 130), 130),
        ((130, 70), 70),
        ((1, 4, 3, 5, 2, 130, 70), 70),
    ],
)
def test_exit_code_with_the_highest_precedence_wins(codes: tuple[int, ...], expected: int) -> None:
    assert decisive_exit_code(ExitCode(code) for code in codes) == expected

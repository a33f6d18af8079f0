"""Which steps of a lagging node postpone its deadline."""

from chainsim.checks.liveness.catching_up import MAX_STATES, CatchingUp


def test_fetching_pieces_of_one_state_counts_as_progress_however_long_it_takes() -> None:
    progress = CatchingUp()
    for now_us in range(1, 100):
        progress.fetched(10, now_us, 0)
    assert progress.step_us == 99


def test_repeatedly_restarted_state_transfer_counts_as_progress_only_after_a_new_fault() -> None:
    progress = CatchingUp()
    for now_us in range(1, 100):
        progress.fetched(10 * now_us, now_us, 0)
    assert progress.step_us == MAX_STATES
    progress.fetched(2_000, 101, 100)
    assert progress.step_us == 101


def test_executed_blocks_count_as_progress_only_if_the_lag_reaches_a_new_minimum() -> None:
    progress = CatchingUp()
    progress.fetched(10, 1, 0, lag=30)
    for now_us, lag in enumerate((29, 35, 28, 28, 40), start=2):
        progress.executed(lag, now_us)
    assert progress.step_us == 4

"""The timers of simulated TCP-like links, which retransmit lost messages and deliver in order.

The values are estimates for a service that is tuned to detect dead peers quickly.
"""

from typing import Final

MIN_BACKOFF_US: Final = 200_000
"""The first retransmission waits this long on top of a round trip (Linux's ``TCP_RTO_MIN``)."""
MAX_BACKOFF_US: Final = 1_000_000
RESET_AFTER_US: Final = 5_000_000
"""A connection is reset when a message or a keep-alive stays unacknowledged for this long."""
NOTICE_US: Final = 500_000
"""The longest time that an end of a connection takes to notice that it has timed out."""
REDIAL_US: Final = 250_000
"""A node tries to reach a disconnected peer within this time."""


def backoff_us(failures: int, word: int) -> int:
    """Return the wait before the next retransmission, which doubles with each failure. From the
    second failure on, the random integer ``word`` takes off up to a quarter, so that the attempts
    can't stay in step with a link that goes down periodically."""
    wait_us = min(MIN_BACKOFF_US << min(failures - 1, 16), MAX_BACKOFF_US)
    return wait_us - (word % (wait_us // 4) if failures > 1 else 0)


def syn_backoff_us(_failures: int, _word: int) -> int:
    """Return the wait before TCP repeats a handshake; the arguments are those of ``backoff_us``.
    Linux keeps its initial time-out of one second for the first five attempts
    (``tcp_syn_linear_timeouts``), and those last until ``RESET_AFTER_US``."""
    return MAX_BACKOFF_US


def recovery_bound_us(delay_us: int) -> int:
    """The longest time from the end of a fault until a link with the one-way delay ``delay_us``
    carries messages again: a pending retry (a round trip and a back-off), a redial, a handshake."""
    return 2 * delay_us + MAX_BACKOFF_US + REDIAL_US + 3 * delay_us

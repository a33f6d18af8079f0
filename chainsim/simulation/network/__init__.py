"""The simulated network.

``datagrams`` sends single messages, which may be lost or reordered. ``ordered`` sends them over
``connections``, with the timers of ``timing``; ``paths`` applies faults to each transmission.
``tcp`` adds the window and the loss recovery of ``congestion``, and loss per segment.
"""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "datagrams")

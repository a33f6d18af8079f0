"""The simulated world: machines, their network, and faults.

Read ``world`` first, then ``host`` and ``network``. ``faults`` acts on both through ``cluster``;
hosts call back only through the protocols in ``environment``.
"""

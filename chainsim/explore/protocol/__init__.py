"""The adversary of the search strategy ``protocol``, which tests consensus without ledger and
clients.

``schedules`` makes two sorts of run. In a *blind* run (``adversary``), faults are drawn without
regard to their effect. A *directed* run (``directed``) steers the protocol towards a fork.
"""

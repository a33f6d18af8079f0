"""The ledger: a deterministic state machine for cash and securities. Start at ``execution``.

``request_execution`` dispatches each transaction to a handler in one of five subjects. Each subject
uses only those after it: ``issuance``, ``servicing``, ``settlement``, ``compliance`` and
``governance``. Handlers reach the ``state`` through a ``context.TxContext``. Below them are values
and pure functions: ``transactions``, ``records``, ``genesis`` and ``instruments``.
"""

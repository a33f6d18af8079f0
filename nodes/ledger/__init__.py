"""The ledger: a deterministic state machine for cash and securities. Start at ``execution``.

``request_execution`` checks ``access``, then calls the transaction's handler. Each type's body
and handler share a module in one of five subjects, and ``transactions`` collects the bodies. Each
subject uses only those after it: ``issuance``, ``servicing``, ``settlement``, ``compliance`` and
``governance``. Handlers reach the ``state``, whose entries ``kinds`` lists, through a
``context.TxContext``. Below them are values and pure functions: ``bodies``, ``records``,
``genesis`` and ``instruments``.
"""

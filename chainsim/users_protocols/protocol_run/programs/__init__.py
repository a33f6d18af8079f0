"""Adapters for the two forms of a user's consensus protocol: a Python subclass of ``Node``, and an
external command. Both implement the interface in ``program``, which ``protocol_run.kernel``
uses."""

"""The Python API, whose public names ``chainsim`` exports (docs/guides/python.md).

The modules ``run``, ``functions`` and ``planning`` have the entry points; ``run_outcome``,
``results`` and ``table`` have the values that they return. The modules ``loading``, ``varying``,
``exploring``, ``seats``, ``costs`` and ``capacity`` also serve the command line and the test kit.
Nothing here prints or installs a signal handler, and only ``party`` starts an event loop.

Start at ``run``. A module named after a command does that command's work.
"""

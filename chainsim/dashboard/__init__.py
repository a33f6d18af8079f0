"""The terminal dashboard: watch, pause and rewind a run, and inject faults. See README.md.

To add a panel, a key or a live fault:

1. Add a panel to ``PANELS``, and give it a place in ``drawing.grid`` or ``drawing.layout``. Add
   a key to ``KEYS``, and a live fault to ``LIVE_FAULTS``.
2. Test frames in ``tests/golden/test_dashboard.py``, and keys in ``tests/live/``. For a live fault,
   test that the file which ``w`` writes gives the same digest. Then run ``make pictures``.
"""

"""The terminal dashboard: watch, pause and rewind a run, and inject faults.

``live_run`` executes the run. ``view_model`` follows its trace and ``probe`` reads its hosts;
``scene`` gathers both for one frame. ``panels`` render a scene as rows, ``layout`` places them and
``screen`` writes the changes. ``app`` handles keys, and ``live`` is the trio event loop.
``market`` reads the settlements for the market view, and ``auto_pace`` chooses the speed.

Observing never changes the run. A live fault is an ordinary scenario fault that starts at the next
microsecond, so the scenario saved with ``w`` reproduces the digest.
"""

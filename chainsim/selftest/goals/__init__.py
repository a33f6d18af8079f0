"""The goals of the harness, compared with what was measured.

A goal is a row of ``GOALS``. It reads the saved measurements and says whether it is reached. No
figure is written here: without a measurement, the row says so.
"""

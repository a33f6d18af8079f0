"""The contributors' measuring tools, which wheels lack. ``tools/README.md`` lists them.

Each tool also answers to its name under ``tests``, as in ``python -m tests.mutation``.
"""

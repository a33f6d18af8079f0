"""The figures of a run: their formulas, and the tables and periods that they are read from."""

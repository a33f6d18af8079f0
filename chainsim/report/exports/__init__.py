"""Writes a run for other programs: charts for slides, and a trace for Perfetto."""

"""Tests whether a network keeps up with a steady load, and finds what limits its throughput."""

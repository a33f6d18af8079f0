"""Tests that need Windows. On Linux, ``make windows`` runs them under Wine."""

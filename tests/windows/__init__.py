"""Tests that run on Windows, or under Wine by ``make windows``; the Linux suite skips them."""

"""The Linux side of ``make windows``: it sets Wine up, and compares both systems."""

"""Answers planning questions by running scenarios: variations, capacity and costs."""

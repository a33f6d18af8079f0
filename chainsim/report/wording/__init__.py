"""What is said of a run, in words that the terminal, pages, dashboard and studies share."""

"""Words and sentences that the terminal, the pages, the dashboard and studies share."""

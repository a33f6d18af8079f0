"""One module for each verb; ``scenarios.verbs.table`` lists them."""

"""Words the settings of a scenario, and the verdict on a change to them."""

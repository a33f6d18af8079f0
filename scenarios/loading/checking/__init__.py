"""The third phase of loading: completes a converted scenario, and applies ``cross_field_rules``."""

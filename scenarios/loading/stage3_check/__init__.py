"""The third stage of loading: completes a converted scenario, and applies ``cross_field_rules``."""

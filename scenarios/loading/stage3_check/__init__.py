"""The third stage of loading: it completes a converted scenario, and applies ``validation``."""

"""What all other packages share: formatting, the operating system, deadlines and exit codes."""

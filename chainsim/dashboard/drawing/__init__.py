"""Places the panels of a frame, and writes the frame to the terminal."""

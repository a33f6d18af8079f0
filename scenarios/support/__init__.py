"""What all stages share: shipped files, randomness and keys, and the user's files and shell."""

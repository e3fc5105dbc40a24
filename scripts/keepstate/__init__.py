"""The parts of scripts/keep-state."""

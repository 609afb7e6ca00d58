"""The parts of `write-released-homes.py`."""

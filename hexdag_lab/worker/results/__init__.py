"""The results that a worker keeps in its memory. `hexdag_lab.serialization` encodes and stores them."""

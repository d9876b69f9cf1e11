"""Probabilistic data structures with known error bounds: Bloom filters, Count-Min sketches and HyperLogLog."""

"""The parts of `bench gossip`: rumor trials on real and simulated nodes, and the theory that they are compared with."""

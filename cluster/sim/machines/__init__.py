"""The simulated machines, with their disks and the links between them."""

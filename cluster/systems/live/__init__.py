"""The parts of the supervisor that differ for user-supplied nodes (`faultline own`). Other labs never import them."""

"""The parts of `bench detect`: simulated trials, the evaluation of detector settings, and the plot."""

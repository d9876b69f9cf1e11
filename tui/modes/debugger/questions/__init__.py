"""The debugger's `I` key: a menu of "what if" questions, and their answers from `cluster.sim.questions`."""

"""The data of a drill: its plan, the trainee's actions, its ground truth, and the log of what happened."""

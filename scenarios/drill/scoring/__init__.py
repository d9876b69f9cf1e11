"""Works out a drill's ground truth, and scores the trainee against it."""

"""The commands that a trainee types, and the logs and metrics that the trainee can observe."""

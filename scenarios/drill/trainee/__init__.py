"""The logs and metrics that the trainee can observe."""

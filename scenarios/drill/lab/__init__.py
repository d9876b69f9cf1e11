"""The lab drill: the trainee diagnoses an undisclosed node or network fault in a five-node Raft cluster."""

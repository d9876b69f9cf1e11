"""The rules of the narrator. Each *rule* describes one situation, and returns None if the cluster is not in it.

Rules describe the observed state of the cluster, and never assume that a command had its intended effect. They take the
leader and the quorum from `cluster_status`, as the picture does. A rule is tried only if the earlier ones in
`narrator.RULES` have not matched.
"""

"""The fault-injecting TCP proxy. Incidents and server files share its relay, delay queue and owner lookup."""

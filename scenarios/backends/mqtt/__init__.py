"""The MQTT backend: a broker started on loopback for the run, or any MQTT 3.1.1 broker given by URL."""

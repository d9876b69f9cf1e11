"""faultline's own application, which takes orders, and its customers. Start with `application`."""

"""The dashboard for user-supplied nodes (`faultline own`). It extends the lab and debugger modes, and replaces them."""

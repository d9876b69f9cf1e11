"""The desk of a drill and its debrief: panes, title, time line of the batches, and the sentence that says what to do next."""

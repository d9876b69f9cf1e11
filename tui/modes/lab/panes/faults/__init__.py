"""The panes of the Faults screen: the timeline with the selected fault, its sentence, and the journal."""

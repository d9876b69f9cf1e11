"""What panes are drawn with: the alphabet and its styles, the signs of nodes, a canvas, and rows of styled text."""

"""Drawing primitives for panes: glyphs, style names, a canvas, and rows of styled text."""

"""The cluster picture: `picture.draw_picture` turns a `scene.Scene`, a plain description of a cluster, into rows.

    ─ ✗ NO QUORUM ─ █ ────── ✓ QUORUM ──────     a heading for each side of a partition
                    █✗━██████████━━━━━━┓         the upper *band* of links, one in each *lane* (row)
     ╭──────────╮   █  ███ n2 ███ ╭────▼────╮
     │ n1       │   █  █ LEADER █ │ n3      │    a *card* for each node, and a *wall* between two sides
     ╰─── ○ ────╯   █  ███ ◉ ████ ╰─── ◉ ───╯
                    █      │           ▲         the lower band, for the rumor's tree and faulty links
                    █      └───────────┘
    ─ SUSPECTED BY  █ ──────────────────────
       n2 n3        █   only n1     only n1

With zones, a bracket above the cards groups those of each zone, and `clients` adds a band at the bottom.

Nodes for which there is no room get a *chip* instead of a card: a glyph, with the name if that fits.

The moving picture has the same cards and walls. But any two nodes may exchange a message there, and the leader may
change, so `stage` and `tree` fix its links for a whole clip, and `messages` draws them.

Invariants of the still picture:
- The positions of the cards depend on the size, the nodes, zones and sides, never on a measured value.
  Only if there are too many voters for cards do they also depend on who leads.
- No link crosses a card, a wall or a label. A link without a free lane is not drawn, so cards must repeat what matters.
- Every state has a glyph or a word, so that the picture needs no color.
"""

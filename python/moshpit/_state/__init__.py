"""A module and its optimizer as vectors: the layout, and each kind of tensor in it."""

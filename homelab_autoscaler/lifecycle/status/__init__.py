"""What a slot reports in its status: its conditions and its display status. `writer` writes them."""

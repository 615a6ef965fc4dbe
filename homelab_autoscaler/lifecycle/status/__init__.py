"""What a slot reports in its status: its conditions, display status and energy use. `writer` writes them."""

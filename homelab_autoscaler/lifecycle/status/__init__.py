"""What a slot reports in its status: its conditions, display status and energy use. `writer` writes them.

Only this package words the state of a machine. The views and `doctor` show the stored text.
"""

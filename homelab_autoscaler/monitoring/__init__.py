"""What monitoring systems are told of machines. Reports only: nothing here decides anything."""

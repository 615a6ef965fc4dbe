"""The controllers of ScheduledMachines and of the schedule providers that the operator ships."""

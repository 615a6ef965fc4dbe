"""Notices: the few events that a person has to hear of, sent to a URL. They decide nothing."""

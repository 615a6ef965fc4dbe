"""The program as users get it: the image as a tarball and in containerd, or its `/venv` made without a builder."""

"""Small additions to the standard library that know nothing of Kubernetes or machines."""

"""Field lists and manifests in the shape of the projects whose APIs this operator accepts."""

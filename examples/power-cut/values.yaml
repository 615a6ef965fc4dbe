# Values for the operator's chart. See docs/use-cases/power-cut.md.
ups:
  servers:
    - address: 192.0.2.50:3493

# Settings for `make scan-dependencies` and `make scan-image`. See docs/contributing/releasing.md.
fail-on-severity: high
only-fixed: true
check-for-app-update: false
# To accept a finding, add its `vulnerability` ID and a `reason` here.
ignore: []

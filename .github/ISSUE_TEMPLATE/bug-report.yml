name: Bug report
description: Report behavior that differs from the documentation.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        Issues are public. Remove passwords, tokens and private addresses from everything that you paste.
        To report a vulnerability, use "Report a vulnerability" on the Security tab instead.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: Include your manifests. If `make demo` also shows the problem, describe how.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Operator version
      description: The output of `homelab-autoscaler version`, or the Git commit.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Environment
      value: |
        - Kubernetes version and distribution:
        - Installed with (Helm or Kustomize):
        - Cluster Autoscaler version:
        - Power driver and hardware:
  - type: textarea
    id: diagnostics
    attributes:
      label: Report file
      description: >-
        Run `homelab-autoscaler doctor --report report.txt` soon after the problem, and drag the file here. It has
        versions, objects, events and logs. It leaves out credentials, but not names and addresses, so read it first.
  - type: textarea
    id: transcript
    attributes:
      label: Power device transcript
      description: >-
        For a problem with a power driver, the output of `homelab-autoscaler power status <machine> --debug`. It removes
        secrets, but not addresses.
      render: text

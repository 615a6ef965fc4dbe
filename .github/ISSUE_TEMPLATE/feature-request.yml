name: Feature request
description: Suggest a new feature, power driver or documentation page.
labels: [enhancement]
body:
  - type: textarea
    id: problem
    attributes:
      label: What do you want to do?
      description: Describe your cluster and machines, and what prevents you from doing this today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: Proposed solution
      description: For a power driver, name the device and link to the documentation of its protocol.
  - type: textarea
    id: alternatives
    attributes:
      label: Workarounds that you have tried

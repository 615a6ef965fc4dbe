"""Helper modules for generate_chart.py.

`sources` reads config/, `values` defines the chart's values, and `substitutions` inserts them into the manifests.
`template` and `value_files` render the output.
"""

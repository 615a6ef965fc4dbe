"""Generated from proto/ by hack/generate_proto.py. Do not edit the generated files."""

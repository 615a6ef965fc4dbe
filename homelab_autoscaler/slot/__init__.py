"""State that is stored on a slot or applies to it: locks, its boot, freezes and reclaim requests.

A slot is the `Node` custom resource that describes one machine. Most of this state is kept in annotations. The modules
here parse and serialize it, or check the slot's spec, and make no API calls. Start with `record` and `lock`.
"""

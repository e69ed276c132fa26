"""Many nodes, and faults."""

"""Programs that do the work of hogwild with other libraries. Each one runs in a process of its own."""

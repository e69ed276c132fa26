"""Programs that do the work of hogwild with other libraries."""

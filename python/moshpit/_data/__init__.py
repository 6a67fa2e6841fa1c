"""Which batches a peer trains on."""

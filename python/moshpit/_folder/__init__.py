"""Folders with checkpoints, shared or of one machine. Nothing here needs PyTorch."""

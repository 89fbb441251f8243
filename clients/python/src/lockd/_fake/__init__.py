"""The node beneath `lockd.testing`."""

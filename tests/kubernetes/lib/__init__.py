"""The parts of the Kubernetes suite."""

"""The metrics that a framework's loggers get, such as TensorBoard."""

import math

from moshpit.optimizer import Optimizer

# The Trainer also prints them, so the causes of lost time are left to metrics().
_NAMES = ("peers", "throughput", "samples", "loss", "goodput", "dropped", "bytes_sent",
          "bytes_received")


def logged_metrics(optimizer: Optimizer) -> dict[str, float]:
    metrics = optimizer.metrics()
    return {f"moshpit/{name}": metrics[name] for name in _NAMES if not math.isnan(metrics[name])}

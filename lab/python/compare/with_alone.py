"""Plain PyTorch on one machine. It shows what the benchmark itself costs."""

from compare.system import Seat, Stepper, Training


def stepper(seat: Seat, training: Training) -> Stepper:
    seat.announce(seat.address)
    return Stepper(training.optimizer_for(training.model.parameters()).step)

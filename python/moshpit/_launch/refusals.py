"""Errors for a loop that `moshpit launch` cannot train correctly. Each names what to change."""

from moshpit import Error

_OWN_LOOP = """Add these lines, and keep the command as it is:

    run = moshpit.Optimizer(model, {optimizer}, samples=EPOCHS * len(data), batch_size=BATCH,
                            keep_batch=True)
    for epoch, batches in run.epochs(loader):  # or: for batch in run.batches(loader)
        for batch in batches:
            {extra}...
            run.step()  # in place of {replaced}
"""


def _refusal(cause: str, optimizer: str = "optimizer", extra: str = "",
             replaced: str = "optimizer.step()") -> Error:
    lines = _OWN_LOOP.format(optimizer=optimizer, extra=extra and f"{extra}\n{' ' * 12}",
                             replaced=replaced)
    return Error("invalid_argument", f"moshpit launch cannot train this script, because {cause}. "
                                     f"{lines}")


def no_optimizer() -> Error:
    return _refusal("it computes gradients without a torch.optim.Optimizer",
                    "torch.optim.SGD(model.parameters(), LR)", replaced="the update by hand")


def other_batches() -> Error:
    return _refusal("its steps do not each get new batches from one DataLoader with a length")


def other_accumulation(first: int, later: int) -> Error:
    return Error("invalid_argument", "moshpit launch takes the gradient accumulation from the "
                                     f"first step, but that has {first} and the next ones have "
                                     f"{later} batches. Step when (index + 1) % {later} == 0.")


def other_optimizer() -> Error:
    return _refusal("it steps more than one optimizer", "[first, second]",
                    replaced="the last optimizer's step()")


def step_arguments() -> Error:
    return _refusal("it passes optimizer.step() more than a closure")


def own_schedule() -> Error:
    return _refusal("it sets the learning rate by its own count of steps, which differs between "
                    "machines", extra='optimizer.param_groups[0]["lr"] = lr_at(run.steps_done)')


def plateau() -> Error:
    return Error("invalid_argument", "ReduceLROnPlateau depends on each machine's own loss, so "
                                     "peers would use different learning rates: use a schedule by "
                                     "steps or epochs, such as CosineAnnealingLR.")


def no_epochs() -> Error:
    return Error("invalid_argument", "This script has its own training loop, so the machines must "
                                     "be told its length: moshpit launch --epochs N -- COMMAND, "
                                     "with the number of epochs that the loop makes.")


def more_epochs(epochs: int) -> Error:
    return Error("invalid_argument", f"The run is complete after --epochs {epochs}, but the loop "
                                     "goes on. Pass the number of epochs that it makes. A run with "
                                     "a folder then resumes here.")

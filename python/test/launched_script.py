"""A script that knows nothing of moshpit. Its arguments name variants of its training loop."""

import json
import os
import sys
import time

import torch
from torch.optim import lr_scheduler
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset

EPOCHS, SIZE = 3, 478
variants = set(sys.argv[1:])


class Scaled(DataLoader):
    def __iter__(self):
        return ((x / 10, numbers) for x, numbers in super().__iter__())


torch.set_num_threads(1)
torch.manual_seed(0)
points = torch.randn(SIZE, 4)
data = TensorDataset(points, torch.arange(SIZE))
model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.1), torch.nn.Linear(8, 1))
optimizer = torch.optim.Adam(model.parameters(), 0.01)
loader = (Scaled if "subclass" in variants else DataLoader)(data, 4, True,
                                                            num_workers="workers" in variants)
if "ranks" in variants:
    torch.distributed.init_process_group("gloo")
    model = torch.nn.parallel.DistributedDataParallel(model)
    loader = DataLoader(data, 4, sampler=DistributedSampler(data))
next(iter(DataLoader(data, 2)))  # a look at the data
accumulation = 2 if "accumulate" in variants else 1
by_step = "by-step" in variants
scheduler = (lr_scheduler.OneCycleLR(optimizer, 0.01, EPOCHS * len(loader) // accumulation)
             if by_step else lr_scheduler.StepLR(optimizer, 1, 0.5))
warm_up = None
if "warm-up" in variants:
    warm_up = lr_scheduler.LambdaLR(optimizer, lambda step: min(1, (1 + step) / len(loader)))
second = torch.optim.SGD([torch.zeros(1, requires_grad=True)], 0.1)
if "accelerate" in variants:
    import accelerate
    accelerator = accelerate.Accelerator(gradient_accumulation_steps=accumulation, cpu=True)
    model, optimizer, loader, scheduler = accelerator.prepare(model, optimizer, loader, scheduler)


def update(loss, index):
    if "accelerate" in variants:
        accelerator.backward(loss)
    else:
        (loss / accumulation).backward()
    if "accelerate" in variants or (index + ("early" not in variants)) % accumulation == 0:
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        if "two-optimizers" in variants:
            second.step()
        if by_step and ("seldom" not in variants or index % 10 == 0):
            scheduler.step()
        if warm_up and len(seen) == 1:
            warm_up.step()
        optimizer.zero_grad()


seen, rates = [], []
for epoch in range(EPOCHS):
    seen.append([])
    if "new-loader" in variants:
        loader = DataLoader(data, 4, True, collate_fn=lambda rows, by=1 + epoch: (
            torch.stack([x / by for x, _ in rows]), torch.stack([one for _, one in rows])))
    if "new-data" in variants:
        loader = DataLoader(TensorDataset(*data.tensors), 4)
    for index, (x, numbers) in enumerate(list(loader) if "list" in variants else loader):
        if "counter" in variants:
            optimizer.param_groups[0]["lr"] = 0.01 / (1 + index)
        if "slow" in variants:
            time.sleep(0.02 * len(x))
        seen[-1] += numbers.tolist()
        with accelerator.accumulate(model) if "accelerate" in variants else torch.enable_grad():
            update((model(x).squeeze(1) - x[:, 0]).square().mean(), index)
        if "dies" in variants and len(seen) == 2 and index == 5:
            os.kill(os.getpid(), 15)
    rates.append(optimizer.param_groups[0]["lr"])
    if not by_step:
        scheduler.step()
    with torch.no_grad():
        validated = sum(len(x) for x, _ in DataLoader(data, 100))

weights = torch.cat([one.detach().flatten() for one in model.parameters()]).tolist()
is_writer = "moshpit" in sys.modules and sys.modules["moshpit"].is_writer()
line = json.dumps({"weights": weights, "seen": seen, "rates": rates, "validated": validated,
                   "is_writer": is_writer})
with open(f"result-{os.getpid()}.json", "w") as file:
    file.write(line)

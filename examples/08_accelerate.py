"""Two machines train with Accelerate. The lines marked "added" are all that moshpit needs.

The first machine prints an invite; set it as MOSHPIT_INVITE on the second.
"""

import moshpit  # added
import torch
from accelerate import Accelerator
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

STEPS = 600  # of one machine alone

torch.manual_seed(0)
points = torch.randn(4096, 2)
labels = (points.norm(dim=1) > 1).long()
model = torch.nn.Sequential(torch.nn.Linear(2, 64), torch.nn.ReLU(), torch.nn.Linear(64, 2))
optimizer = torch.optim.AdamW(model.parameters(), lr=0.02)
accelerator = Accelerator(gradient_accumulation_steps=2)
model, optimizer, loader, scheduler = accelerator.prepare(
    model, optimizer, DataLoader(TensorDataset(points, labels), 16, shuffle=True),
    torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, STEPS * accelerator.num_processes))

run = moshpit.Optimizer(model, optimizer, batch_size=32, scheduler=scheduler,  # added
                        samples=STEPS * 32 * accelerator.num_processes, min_peers=2)
for x, y in run.batches(loader):  # added, instead of the loops over epochs and batches
    with accelerator.accumulate(model):
        accelerator.backward(cross_entropy(model(x), y))
        optimizer.step()
        scheduler.step()
        optimizer.zero_grad()
device = accelerator.device
print(f"done: loss {cross_entropy(model(points.to(device)), labels.to(device)):.6f}")

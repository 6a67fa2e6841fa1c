# Two machines train one model. The first prints an invite; set it as MOSHPIT_INVITE on the second.
import moshpit
import torch
from torch.optim.lr_scheduler import CosineAnnealingLR
from torch.utils.data import DataLoader, TensorDataset

torch.manual_seed(0)
points = torch.randn(8192, 2)
data = TensorDataset(points, (points.norm(dim=1) > 1).long())
model = torch.nn.Sequential(torch.nn.Linear(2, 64), torch.nn.ReLU(), torch.nn.Linear(64, 2))

optimizer = moshpit.Optimizer(
    model, torch.optim.AdamW(model.parameters(), lr=0.01),
    steps=2000, batch_size=32,
    keep_batch=True,  # the machines divide each batch, so more of them end sooner
    min_peers=2,      # with run="FOLDER": checkpoints, and no invite to copy
    scheduler=lambda inner: CosineAnnealingLR(inner, 2000), max_grad_norm=1.0)
loader = DataLoader(data, 32, shuffle=True)
with optimizer:                              # at the end all peers hold the same model
    for x, y in optimizer.batches(loader):   # repeats the loader until the run is over
        optimizer.zero_grad()
        loss = torch.nn.functional.cross_entropy(model(x), y)
        loss.backward()
        optimizer.step(loss=loss)
loss = torch.nn.functional.cross_entropy(model(points), data.tensors[1])
print(f"done: loss {loss:.3f} checksum {sum(p.sum() for p in model.parameters()):.6f}")

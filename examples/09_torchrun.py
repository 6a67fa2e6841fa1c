"""A machine with several devices is one peer. Machines may differ in their number of devices.

torchrun --standalone --nproc-per-node 2 09_torchrun.py FOLDER [--fsdp]
"""

import argparse
import os

import moshpit
import torch
import torch.distributed as dist
from torch.distributed.fsdp import fully_shard
from torch.nn.functional import cross_entropy
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader, TensorDataset

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("run", help="a shared folder or an invite")
parser.add_argument("--fsdp", action="store_true", help="shard the model instead of using DDP")
args = parser.parse_args()

device = torch.device("cpu")
if torch.cuda.is_available():
    device = torch.device("cuda", int(os.environ["LOCAL_RANK"]))
    torch.cuda.set_device(device)
dist.init_process_group("nccl" if device.type == "cuda" else "gloo")

torch.manual_seed(0)
points = torch.randn(4096, 2, device=device)
data = TensorDataset(points, (points.norm(dim=1) > 1).long())
model: torch.nn.Module = torch.nn.Sequential(
    torch.nn.Linear(2, 64), torch.nn.ReLU(), torch.nn.Linear(64, 2)).to(device)
if args.fsdp:
    fully_shard(model)
else:
    model = DistributedDataParallel(model)

with moshpit.Optimizer(model, torch.optim.AdamW(model.parameters(), lr=0.02), steps=100,
                       batch_size=32, run=args.run, min_peers=2) as optimizer:  # on every rank
    for x, y in optimizer.batches(DataLoader(data, 32, sampler=optimizer.sampler(data))):
        optimizer.zero_grad()
        cross_entropy(model(x), y).backward()
        optimizer.step()
loss = cross_entropy(model(points), data.tensors[1])
if dist.get_rank() == 0:
    print(f"done: loss {loss:.6f}")
dist.destroy_process_group()

"""Two peers train a classifier that tells whether a point lies inside the unit circle.

python3 04_pytorch.py          starts the run and prints an invite
python3 04_pytorch.py INVITE   joins it
"""

import sys

import moshpit
import torch

model = torch.nn.Sequential(torch.nn.Linear(2, 32), torch.nn.ReLU(), torch.nn.Linear(32, 1))
optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
trained = moshpit.TorchModel(model, optimizer)  # the model may be on a GPU

if len(sys.argv) > 1:
    peer = moshpit.Peer.join_run(sys.argv[1])
else:
    plan = moshpit.plan_for(trained, model="inside the circle", steps=30, min_peers=2)
    peer = moshpit.Peer.start_run(plan)  # for other machines: listen="0.0.0.0:4000"
    print(peer.invite(), flush=True)

trainer = moshpit.Trainer(peer, trained)  # a peer that joins downloads the run's state
while not trainer.finished():
    points = torch.randn(64, 2)
    inside = (points.norm(dim=1, keepdim=True) < 1).float()
    optimizer.zero_grad()
    loss = torch.nn.functional.binary_cross_entropy_with_logits(model(points), inside)
    loss.backward()
    trainer.after_batch(len(points), loss.item())  # instead of optimizer.step()
trainer.finish()
print(f"The loss is {loss:.3f}.")

"""A GAN whose two optimizers alternate. It learns a normal distribution with a mean of 3."""

import moshpit
import torch
from torch.nn.functional import softplus

generator = torch.nn.Linear(1, 1)
critic = torch.nn.Sequential(torch.nn.Linear(1, 32), torch.nn.Tanh(), torch.nn.Linear(32, 1))
model = torch.nn.ModuleList([generator, critic])
for_generator, for_critic = (torch.optim.Adam(net.parameters(), 0.01, (0.5, 0.9)) for net in model)

with moshpit.Optimizer(model, [for_generator, for_critic], steps=1000, batch_size=64) as run:
    while not run.finished:
        real, fake = 3 + torch.randn(64, 1), generator(torch.randn(64, 1))
        run.zero_grad()
        (softplus(-critic(real)) + softplus(critic(fake.detach()))).mean().backward()
        for_critic.step()
        run.zero_grad()
        softplus(-critic(fake)).mean().backward()
        run.step()  # in place of for_generator.step()
print(f"mean {generator.bias.item():.1f}")

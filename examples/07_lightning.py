"""Two machines train with Lightning. The lines marked "added" are all that moshpit needs.

The first machine prints an invite; set it as MOSHPIT_INVITE on the second.
"""

from typing import Any

import lightning
import moshpit  # added
import torch
from torch.utils.data import DataLoader, TensorDataset


class Classifier(lightning.LightningModule):
    def __init__(self) -> None:
        super().__init__()
        self.layers = torch.nn.Sequential(
            torch.nn.Linear(2, 64), torch.nn.ReLU(), torch.nn.Linear(64, 2))

    def training_step(self, batch: list[torch.Tensor]) -> torch.Tensor:
        return torch.nn.functional.cross_entropy(self.layers(batch[0]), batch[1])

    def configure_optimizers(self) -> Any:
        optimizer = torch.optim.AdamW(self.parameters())
        steps = int(self.trainer.estimated_stepping_batches)
        scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.03, total_steps=steps)
        return [optimizer], [{"scheduler": scheduler, "interval": "step"}]


lightning.seed_everything(0)
points = torch.randn(4096, 2)
data = TensorDataset(points, (points.norm(dim=1) > 1).long())
model = Classifier()
trainer = lightning.Trainer(max_epochs=5, gradient_clip_val=1.0, logger=False,
                            enable_checkpointing=False)
moshpit.attach(trainer, keep_batch=True, min_peers=2)  # added
trainer.fit(model, DataLoader(data, 32, shuffle=True))
print(f"done: loss {model.training_step(list(data.tensors)):.6f}")

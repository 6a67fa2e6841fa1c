"""A short fine-tuning of all layers of a pretrained ResNet-18, on generated textures."""

import copy

from torch import Tensor, nn

from suite.synthetic import TASKS, adamw
from suite.task import Task

_PRETRAINED = "resnet18.a1_in1k"
_SIDE = 32  # pixels; the smallest image that all of its strides fit


class _AsPhoto(nn.Module):
    def forward(self, grey: Tensor) -> Tensor:
        larger: Tensor = nn.functional.interpolate(grey, _SIDE)
        return larger.expand(-1, 3, -1, -1)


def short_fine_tuning() -> Task:
    import timm  # takes seconds, and is rarely needed

    body = timm.create_model(_PRETRAINED, pretrained=True, num_classes=0)

    def build() -> nn.Module:
        return nn.Sequential(_AsPhoto(), copy.deepcopy(body), nn.Linear(512, 10))

    return Task(build, adamw, 1e-3, TASKS["batch-norm"].loss, batch_size=16, steps=150,
                tick_seconds=0.6, validation_size=2048)

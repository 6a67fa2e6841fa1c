"""What the fleets train. A model takes a batch and returns its mean loss."""

import gzip
import hashlib
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Callable, NamedTuple

import torch
from char_gpt import Book, Gpt
from torch import Tensor, nn

from compare.figures import square_shape
from compare.setting import Failure

# For scaled links. That of a smaller model would be so slow that heartbeats fill it.
_PADDED_SIZE = 1_120_000
_WEIGHT_SCALE = 0.02  # as in GPT-2
_SHORTEST_TEXT = 10_000  # bytes
_CONTEXT = 48
_VALIDATION_WINDOWS, _VALIDATION_IMAGES = 512, 4096
_VALIDATION_BATCH = 128  # larger ones do not fit into the CPU's cache
_IMAGE_SIDE, _IMAGES_HEADER, _LABELS_HEADER = 28, 16, 8


class Task(NamedTuple):
    data_id: str
    build: Callable[[], nn.Module]
    optimizer: Callable[..., torch.optim.Optimizer]
    lr: float
    batch_size: int
    draw: Callable[[int, torch.Generator], Tensor]
    held_out: Tensor
    padded_size: int = _PADDED_SIZE

    @property
    def parameters(self) -> int:
        return sum(one.numel() for one in self.padded_model(0).parameters())

    def model(self, seed: int) -> nn.Module:
        torch.manual_seed(seed)
        return self.build()

    def padded_model(self, seed: int) -> nn.Module:
        """Each layer also has a matrix of idle parameters, which is sent but not used.

        It gets no gradient, so the optimizer skips it. A vector would be unfair to PowerSGD and to
        moshpit's summary of second moments, which both send vectors whole.
        """
        model = self.model(seed)
        factor = self.padded_size / sum(one.numel() for one in model.parameters()) - 1
        for layer in model.modules():
            if (size := factor * sum(one.numel() for one in layer.parameters(recurse=False))) >= 1:
                values = _WEIGHT_SCALE * torch.randn(square_shape(size))
                layer.register_parameter("idle", nn.Parameter(values))
        return model

    def optimizer_for(self, parameters: Iterable[nn.Parameter]) -> torch.optim.Optimizer:
        """It clips in a hook, so that a system that averages gradients clips their mean."""
        listed = list(parameters)

        def clip(*_: object) -> None:
            nn.utils.clip_grad_norm_(listed, 1.0, foreach=True)

        optimizer = self.optimizer(listed, lr=self.lr, fused=True)
        optimizer.register_step_pre_hook(clip)
        return optimizer

    @torch.no_grad()
    def validation_loss(self, model: nn.Module) -> float:
        batches = self.held_out.split(_VALIDATION_BATCH)
        return sum(len(one) * float(model.eval()(one)) for one in batches) / len(self.held_out)


def read(file: Path) -> bytes:
    return gzip.decompress(file.read_bytes()) if file.suffix == ".gz" else file.read_bytes()


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:12]


def draw_indexes(count: int, size: int, generator: torch.Generator) -> Tensor:
    return torch.randint(count, (size,), generator=generator)


def character_gpt(file: Path) -> Task:
    if len(text := read(file)) < _SHORTEST_TEXT:
        raise Failure(f"{file} has fewer than {_SHORTEST_TEXT} bytes. Use a book.")
    book = Book(file, _CONTEXT)

    def build() -> nn.Module:
        model = Gpt(book.vocabulary, width=64, depth=2, context=_CONTEXT)
        for embedding in (model.tokens, model.positions):
            nn.init.normal_(embedding.weight, std=_WEIGHT_SCALE)
        return model

    return Task(digest(text), build, partial(torch.optim.AdamW, betas=(0.9, 0.95)), lr=6e-3,
                batch_size=8, draw=book.batch, held_out=book.held_out_sample(_VALIDATION_WINDOWS))


class _ConvNet(nn.Module):
    def __init__(self, images: Tensor, labels: Tensor) -> None:
        super().__init__()
        self._images, self._labels = images, labels
        self.layers = nn.Sequential()
        for inputs, outputs in ((1, 16), (16, 32), (32, 32)):
            self.layers.extend([nn.Conv2d(inputs, outputs, 3, stride=2, padding=1, bias=False),
                                nn.BatchNorm2d(outputs), nn.ReLU()])
        self.head = nn.Linear(32 * 4 * 4, 10)

    def forward(self, indexes: Tensor) -> Tensor:
        logits = self.head(self.layers(self._images[indexes] / 255).flatten(1))
        return nn.functional.cross_entropy(logits, self._labels[indexes])


def convnet(folder: Path) -> Task:
    """The last training images are held out."""
    pixels = read(folder / "train-images-idx3-ubyte.gz")[_IMAGES_HEADER:]
    labels = read(folder / "train-labels-idx1-ubyte.gz")[_LABELS_HEADER:]
    training = len(labels) - _VALIDATION_IMAGES
    if training <= 0 or len(pixels) != len(labels) * _IMAGE_SIDE**2:
        raise Failure(f"The files in {folder} are not Fashion-MNIST's. Download them again.")
    images = torch.frombuffer(bytearray(pixels), dtype=torch.uint8)
    build = partial(_ConvNet, images.view(-1, 1, _IMAGE_SIDE, _IMAGE_SIDE),
                    torch.tensor(list(labels)))
    return Task(digest(labels), build, partial(torch.optim.SGD, momentum=0.9), lr=0.1,
                batch_size=16, draw=partial(draw_indexes, training),
                held_out=torch.arange(training, len(labels)))

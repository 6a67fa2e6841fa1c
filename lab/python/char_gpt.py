"""A small GPT that predicts the next character of a book."""

import gzip
import pathlib
from typing import Optional

import torch
from torch import Tensor, nn

CONTEXT = 32


class Book:
    """The last tenth is held out. With `size`, only so many bytes are used."""

    def __init__(self, file: pathlib.Path, context: int = CONTEXT,
                 size: Optional[int] = None) -> None:
        self._context = context
        data = gzip.decompress(file.read_bytes()) if file.suffix == ".gz" else file.read_bytes()
        alphabet, tokens = torch.tensor(list(data[:size])).unique(return_inverse=True)
        self.vocabulary = len(alphabet)
        self._training, self._held_out = tokens.tensor_split([len(tokens) * 9 // 10])

    def batch(self, size: int, generator: torch.Generator) -> Tensor:
        starts = torch.randint(len(self._training) - self._context, (size, 1), generator=generator)
        windows: Tensor = self._training[starts + torch.arange(self._context + 1)]
        return windows

    def held_out_sample(self, size: int) -> Tensor:
        windows: Tensor = self._held_out.unfold(0, self._context + 1, self._context)
        return windows[::max(1, len(windows) // size)][:size]

    @torch.no_grad()
    def validation_loss(self, model: nn.Module) -> float:
        return float(model(self._held_out.unfold(0, self._context + 1, self._context)))


class Gpt(nn.Module):
    def __init__(self, vocabulary: int, width: int, depth: int, context: int = CONTEXT) -> None:
        super().__init__()
        self.tokens = nn.Embedding(vocabulary, width)
        self.positions = nn.Embedding(context, width)
        self.blocks = nn.ModuleList(
            nn.TransformerEncoderLayer(width, 4, 4 * width, 0.0, batch_first=True, norm_first=True)
            for _ in range(depth))
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, vocabulary))

    def forward(self, windows: Tensor) -> Tensor:
        """Returns the mean loss."""
        mask = nn.Transformer.generate_square_subsequent_mask(self.positions.num_embeddings)
        hidden = self.tokens(windows[:, :-1]) + self.positions.weight
        for block in self.blocks:
            hidden = block(hidden, mask, is_causal=True)
        logits = self.head(hidden).flatten(0, 1).float()
        return nn.functional.cross_entropy(logits, windows[:, 1:].flatten())

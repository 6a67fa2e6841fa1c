"""The tasks that read a text: a character Transformer, and the fine-tuning of a pretrained one."""

import copy
import sys
import tempfile
from functools import partial
from pathlib import Path
from pydoc_data.topics import topics
from typing import Any, Optional

import torch
from char_gpt import Book, Gpt
from compare.setting import Failure
from torch import Generator, Tensor, nn

from suite.synthetic import adamw
from suite.task import Task

_SHORTEST_TEXT = 10_000  # bytes
_WEIGHT_SCALE = 0.02  # as in GPT-2

_PRETRAINED = "sentence-transformers/all-MiniLM-L6-v2"
_WINDOWS, _HELD_OUT = 3584, 384  # four peers draw about as many as are left for training
_WINDOW = 14  # tokens, without the two special ones
_MASKED = [3, 7, 11]
_VOCABULARY = 256


def default_text() -> bytes:
    """Python's language reference, which comes with the interpreter and depends on its version."""
    paragraphs = (one for topic in topics.values() for one in topic.split("\n\n"))
    return "\n".join(dict.fromkeys(" ".join(one.split()) for one in paragraphs)).encode()


def character_gpt(text: bytes) -> Task:
    if len(text) < _SHORTEST_TEXT:
        raise Failure(f"The text has fewer than {_SHORTEST_TEXT} bytes. Use a book.")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "text").write_bytes(text)
        book = Book(Path(folder, "text"))

    def build() -> nn.Module:
        model = Gpt(book.vocabulary, width=48, depth=2)
        for embedding in (model.tokens, model.positions):
            nn.init.normal_(embedding.weight, std=_WEIGHT_SCALE)
        return model

    def loss(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
        windows = book.held_out_sample(size) if peer is None else book.batch(size, generator)
        mean: Tensor = model(windows)
        return mean

    return Task(build, adamw, 6e-3, loss, batch_size=8, steps=600, tick_seconds=0.06,
                validation_size=512, max_grad_norm=1.0)


class _LastLayer(nn.Module):
    """Predicts the masked tokens with a new head, which starts from the input embeddings."""

    def __init__(self, layer: nn.Module, embeddings: Tensor) -> None:
        super().__init__()
        self.layer = copy.deepcopy(layer)
        self.head = nn.Linear(embeddings.shape[1], len(embeddings))
        self.head.weight.data.copy_(embeddings)

    def forward(self, hidden: Tensor) -> Tensor:
        # Without dropout, a peer computes the same gradients in a run as in one process.
        logits: Tensor = self.head(self.layer.eval()(hidden)[:, _MASKED])
        return logits


def fine_tuning(text: bytes) -> Task:
    """Trains the last layer of a BERT to fill in frequent tokens.

    The layers below are frozen, so their output is computed once, and four peers fit on two cores.
    """
    from transformers import AutoModel, AutoTokenizer  # takes seconds, and is rarely needed

    print(f"Computing the frozen activations of {_PRETRAINED}", file=sys.stderr)
    plain, masked = _windows(AutoTokenizer.from_pretrained(_PRETRAINED), text)
    frequent = plain[:, _MASKED].flatten().bincount().topk(_VOCABULARY).indices
    # All other tokens are one more class, which starts from the embedding of the padding token.
    frequent[-1] = 0
    matches = plain[:, _MASKED, None] == frequent
    targets = torch.where(matches.any(2), matches.int().argmax(2), _VOCABULARY - 1)
    bert = AutoModel.from_pretrained(_PRETRAINED).eval()
    last = bert.encoder.layer.pop(-1)
    with torch.no_grad():
        hidden = torch.cat([bert(batch).last_hidden_state for batch in masked.split(64)])

    def loss(model: nn.Module, size: int, generator: Generator, peer: Optional[int]) -> Tensor:
        rows = (torch.arange(_WINDOWS - size, _WINDOWS) if peer is None else
                torch.randint(_WINDOWS - _HELD_OUT, (size,), generator=generator))
        return nn.functional.cross_entropy(model(hidden[rows]).transpose(1, 2), targets[rows])

    build = partial(_LastLayer, last, bert.get_input_embeddings().weight.detach()[frequent])
    return Task(build, adamw, 4e-4, loss, batch_size=4, steps=200, tick_seconds=0.15,
                validation_size=_HELD_OUT, max_grad_norm=1.0)


def _windows(tokenizer: Any, text: bytes) -> tuple[Tensor, Tensor]:
    """Returns windows that do not overlap, in a random order: as they are, and with masks."""
    tokens = torch.tensor(tokenizer(text.decode(errors="replace"), add_special_tokens=False,
                                    verbose=False)["input_ids"])
    if len(tokens) < _WINDOWS * _WINDOW:
        raise Failure(f"The text has fewer than {_WINDOWS * _WINDOW} tokens. Use a longer book.")
    order = torch.randperm(len(tokens) // _WINDOW, generator=Generator().manual_seed(0))
    plain = nn.functional.pad(tokens.unfold(0, _WINDOW, _WINDOW)[order[:_WINDOWS]], (1, 1))
    plain[:, 0], plain[:, -1] = tokenizer.cls_token_id, tokenizer.sep_token_id
    return plain, plain.index_fill(1, torch.tensor(_MASKED), tokenizer.mask_token_id)

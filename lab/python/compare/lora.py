"""LoRA fine-tuning of distilgpt2, made cheap enough for four peers on two CPU cores.

The adapters are in both layers of the last block's MLP. No attention follows them, so a sample is
one token, whose frozen activations are computed once and cached. The output head has only the
text's most frequent tokens, and positions with another target are left out.
"""

import sys
from functools import partial
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional

from compare.setting import Failure
from compare.tasks import Task, digest, draw_indexes, read

_MODEL = "distilbert/distilgpt2"
_CONTEXT, _WINDOWS = 32, 896  # about as many tokens as four peers draw in a run
_VOCABULARY = 1024
_RANK = 4


class _AdaptedEnd(nn.Module):
    def __init__(self, frozen: dict[str, Tensor]) -> None:
        super().__init__()
        self._frozen = frozen
        wide, narrow = frozen["weight"].shape
        self.expand, self.project = _adapter(narrow, wide), _adapter(wide, narrow)

    def forward(self, indexes: Tensor) -> Tensor:
        frozen = self._frozen
        residual, normed, expanded = (frozen[name][indexes].float()
                                      for name in ("residual", "normed", "expanded"))
        wide = functional.gelu(expanded + self.expand(normed), approximate="tanh")
        hidden = residual + wide @ frozen["weight"] + frozen["bias"] + self.project(wide)
        hidden = functional.layer_norm(hidden, hidden.shape[1:], frozen["gain"], frozen["shift"])
        return functional.cross_entropy(hidden @ frozen["head"].T, frozen["targets"][indexes])


def _adapter(inputs: int, outputs: int) -> nn.Module:
    down, up = nn.Linear(inputs, _RANK, bias=False), nn.Linear(_RANK, outputs, bias=False)
    nn.init.zeros_(up.weight)
    return nn.Sequential(down, up)


def task(file: Path, cache: Path) -> Task:
    """The last tenth of the text is held out."""
    text = read(file)
    kept = cache / f"distilgpt2-{digest(text)}-{_WINDOWS}x{_CONTEXT}-{_VOCABULARY}.pt"
    if not kept.exists():
        print(f"Computing the frozen activations of {_MODEL}, once for this text", file=sys.stderr)
        torch.save(_frozen_part(text.decode(errors="replace")), kept.with_suffix(".partial"))
        kept.with_suffix(".partial").replace(kept)
    frozen = torch.load(kept)
    count = len(frozen["targets"])
    training = count * 9 // 10
    return Task(digest(text), partial(_AdaptedEnd, frozen), torch.optim.AdamW, lr=3e-3,
                batch_size=16, draw=partial(draw_indexes, training),
                held_out=torch.arange(training, count))


@torch.no_grad()
def _frozen_part(text: str) -> dict[str, Tensor]:
    from transformers import AutoModel, AutoTokenizer  # takes seconds, and is rarely needed

    tokens = torch.tensor(AutoTokenizer.from_pretrained(_MODEL)(text, verbose=False)["input_ids"])
    if len(tokens) <= _WINDOWS * _CONTEXT:
        raise Failure(f"The text needs more than {_WINDOWS * _CONTEXT} tokens. Use a longer book.")
    windows = tokens.unfold(0, _CONTEXT + 1, (len(tokens) - 1) // _WINDOWS)[:_WINDOWS]
    frequent = tokens.bincount(minlength=_VOCABULARY).topk(_VOCABULARY).indices.sort().values
    is_kept = torch.isin(windows[:, 1:], frequent)
    model = AutoModel.from_pretrained(_MODEL).eval()
    last = model.h[-1].mlp.c_proj
    frozen = {name: values[is_kept] for name, values in _activations(model, windows).items()}
    frozen.update(weight=last.weight, bias=last.bias, gain=model.ln_f.weight,
                  shift=model.ln_f.bias, head=model.wte.weight[frequent],
                  targets=torch.searchsorted(frequent, windows[:, 1:][is_kept]))
    return {name: values.detach().clone() for name, values in frozen.items()}


def _activations(model: Any, windows: Tensor) -> dict[str, Tensor]:
    block = model.h[-1]
    seen: dict[str, list[Tensor]] = {"residual": [], "normed": [], "expanded": []}

    def keep(name: str, _: nn.Module, inputs: tuple[Tensor]) -> None:
        seen[name].append(inputs[0].half())

    for name, layer in zip(seen, (block.ln_2, block.mlp.c_fc, block.mlp.act)):
        layer.register_forward_pre_hook(partial(keep, name))
    for batch in windows.split(16):
        model(batch[:, :-1], use_cache=False)
    return {name: torch.cat(parts) for name, parts in seen.items()}

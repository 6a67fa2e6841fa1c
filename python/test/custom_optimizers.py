"""Optimizers that do what memory-saving ones do, in a few lines each."""

import torch


class InState(torch.optim.Adam):
    """Keeps master weights."""

    def home_of(self, weight):
        return self.state[weight]

    @torch.no_grad()
    def step(self, closure=None):
        stepped = [one for group in self.param_groups for one in group["params"]
                   if one.grad is not None]
        for one in stepped:
            one.copy_(self.home_of(one).get("master", one))
        super().step(closure)
        for one in stepped:
            self.home_of(one)["master"] = one.clone()


class Hidden(InState):
    def home_of(self, weight):
        return vars(self).setdefault("masters", {}).setdefault(weight, {})


class Paged(torch.optim.Optimizer):
    """Its kernel would need a Python int, and the address of memory that it has allocated."""

    def __init__(self, parameters):
        super().__init__(parameters, {"lr": 0.01})
        self.pages = {}

    @torch.no_grad()
    def step(self):
        for one in self.param_groups[0]["params"]:
            state = self.state[one]
            if not state:
                page = torch.frombuffer(bytearray(one.nbytes), dtype=one.dtype).view(one.shape)
                self.pages[page.data_ptr()] = page.detach()
                state.update(step=0, page=page)
            state["step"] += 1
            assert type(state["step"]) is int and state["page"].data_ptr() in self.pages
            one.sub_(state["page"].lerp_(one.grad.cpu(), 0.1).to(one), alpha=0.01)

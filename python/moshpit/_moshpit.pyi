"""Type stubs of the extension module. For documentation, see help(moshpit.Peer) and so on."""

from os import PathLike
from pathlib import Path
from typing import Any, Callable, List, Literal, Optional, TypedDict, Union

import numpy as np
from numpy.typing import ArrayLike, NDArray
from typing_extensions import Unpack

from moshpit.trained_model import TrainedModel

Codec = Literal["fp32", "fp16", "bf16", "int8", "int4", "int2", "int1"]
Mode = Literal["moshpit-sgd", "collective", "outer", "auto"]
_Path = Union[str, PathLike[str]]

__version__: str

class RunPlan:
    mode: Mode
    grid: str
    rounds: int
    model: str
    settings: str
    elements: int
    changes: int
    frozen: int
    layout: str
    attachments: int
    outlier_factor: float
    steps: int
    samples: int
    min_peers: int
    members_to_begin: int  # alias of min_peers
    period: int
    period_time: float
    overlap: int
    fragments: int
    merge: Literal["auto", "add", "replace"]
    slow_momentum: float
    target_batch: float
    state_every: int
    outer_lr: float
    outer_rate: float  # alias of outer_lr
    outer_momentum: float
    seed: int
    weight_limit: float
    codec: Codec
    state_codec: Codec
    largest_group: int
    def __init__(self, **fields: Any) -> None: ...

def plan_for(trained: TrainedModel, mode: Mode = "moshpit-sgd", **fields: Any) -> RunPlan: ...
def steps_for(plan: RunPlan, local_steps: int) -> int: ...
def with_samples(plan: RunPlan, samples: int) -> RunPlan: ...

class LostPeer:
    peer: str
    sentence: str

class ChunkReport:
    begin: int
    end: int
    averaged: bool
    contributors: List[int]
    mean_weight: float

class RoundReport:
    outcome: Literal["averaged", "alone", "failed"]
    group: str
    members: List[str]
    chunks: List[ChunkReport]
    lost: List[LostPeer]
    bytes_sent: int
    bytes_received: int
    matching: float
    reducing: float

class StepReport:
    step: int
    rounds: List[RoundReport]
    duration: float

class StepOutcome:
    values: NDArray[np.float32]
    report: StepReport

class StepHandle:
    def ready(self) -> bool: ...
    def wait(self) -> StepOutcome: ...

class DownloadProgress:
    step: int
    bytes: int
    bytes_total: int
    remaining: Optional[float]

class Snapshot:
    id: str
    addresses: List[str]
    advice: str
    partition: str
    helper_trouble: str
    grid: str
    place: str
    step: int
    connected: List[str]
    waiting_for: str
    bytes_sent: int
    bytes_received: int
    model_bytes_received: int
    download: Optional[DownloadProgress]
    serves_late_peer: bool

class MemberStatus:
    id: str
    name: str
    step: int
    local_steps: int
    loss: float
    place: str
    addresses: List[str]
    state_step: int
    state_digest: int
    data_digest: int
    time_use: dict[str, float]

class _Options(TypedDict, total=False):
    name: str
    listen: str
    advertise: str
    outbound_only: bool
    identity: _Path
    bandwidth: str
    place: Optional[int]
    observer: bool
    comes_back: bool

class PeerOptions: ...

class Peer:
    id: str
    run: str
    plan: RunPlan
    started_the_run: bool
    @staticmethod
    def start_run(plan: RunPlan, steps_begun: int = 0, **options: Unpack[_Options]) -> Peer: ...
    @staticmethod
    def join_run(invite: str, model: str = "", elements: int = 0,
                 **options: Unpack[_Options]) -> Peer: ...
    @staticmethod
    def meet(invite: str, plan: Optional[RunPlan] = None, checkpoint_step: int = 0, model: str = "",
             on_wait: Optional[Callable[[str], object]] = None, overtakes: bool = True,
             **options: Unpack[_Options]) -> Peer: ...
    @staticmethod
    def _enter(course: _Course, other_default: Optional[RunPlan], model: str,
               on_wait: Optional[Callable[[str], object]], /,
               **options: Unpack[_Options]) -> Peer: ...
    def invite(self) -> str: ...
    def average(self, values: ArrayLike, weight: float = 1.0) -> StepHandle: ...
    def publish_progress(self, local_steps: int, loss: float) -> None: ...
    def publish_data_digest(self, digest: int) -> None: ...
    def publish_checkpoint(self, step: int) -> None: ...
    def serve_page(self, address: int | str = 0) -> str: ...
    def members(self) -> List[MemberStatus]: ...
    def snapshot(self) -> Snapshot: ...
    def poll_notices(self) -> List[str]: ...
    def leave(self) -> None: ...
    def has_left(self) -> bool: ...

class Checkpoint:
    plan: RunPlan
    step: int
    local_steps: int

def save_checkpoint(folder: _Path, checkpoint: Checkpoint | Trainer, keep: int = 2) -> str: ...
def load_newest_checkpoint(folder: _Path) -> Checkpoint: ...

class Trainer:
    def __init__(self, peer: Peer, model: TrainedModel, checkpoint: Optional[Checkpoint] = None,
                 timeout: float = 30.0, *, patience: float = ...) -> None: ...
    def after_batch(self, samples: float,
                    loss: Optional[float] = None) -> List[StepReport]: ...
    def within_batch(self) -> Optional[StepReport]: ...
    def wait_for_step(self) -> Optional[StepReport]: ...
    def end_period(self) -> List[StepReport]: ...
    def finished(self) -> bool: ...
    def finish(self) -> StepReport: ...
    def checkpoint(self) -> Checkpoint: ...
    def checkpoint_step(self) -> int: ...
    def has_state(self) -> bool: ...
    def progress(self) -> float: ...
    def passed(self) -> float: ...  # alias of progress()
    def steps_begun(self) -> int: ...
    def local_steps(self) -> int: ...
    def time_use(self) -> dict[str, float]: ...
    def dropped(self) -> int: ...
    def samples(self) -> float: ...
    def end_run(self) -> None: ...
    def weights_edited(self) -> None: ...
    def _position(self) -> int: ...
    def _throughput(self) -> tuple[float, float]: ...
def _for_slow_links(plan: RunPlan) -> RunPlan: ...
class _Course:
    @property
    def action(self) -> str: ...
    @property
    def plan(self) -> RunPlan: ...
    @property
    def step(self) -> int: ...
    @property
    def overtakes(self) -> bool: ...
    @property
    def reason(self) -> str: ...
    @property
    def has_changes(self) -> bool: ...
class _CheckpointPolicy:
    def __init__(self, interval: Optional[float]) -> None: ...
    def is_due(self, now: float) -> bool: ...
    def save_began(self, stalled: float) -> None: ...
    def save_ended(self, now: float) -> None: ...
def _decide(wanted: RunPlan, steps: int, invite: Optional[str],
            checkpoint: Optional[Checkpoint]) -> _Course: ...
def _fit_checkpoint(checkpoint: Checkpoint, peer: Peer, steps: int,
                    folder: Optional[Path]) -> None: ...
def _take_checkpoint(
    trainer: Trainer, copies: bool, notes: List[tuple[str, str]],
    sections: dict[str, NDArray[np.float32]],
) -> tuple[int, Callable[[Path, int], str], Callable[[], None]]: ...
def _describe_final_model(report: StepReport) -> str: ...
def _sections(checkpoint: Checkpoint) -> dict[str, NDArray[np.float32]]: ...
def _resized(old: Checkpoint, plan: RunPlan, parameters: int,
             sizes: dict[str, int]) -> Checkpoint: ...
def _optimizer_steps_at(plan: RunPlan, step: int) -> int: ...
def _find_invite() -> Optional[str]: ...
def _post_bulletin(peer: Peer, text: bytes) -> None: ...
def _bulletins(peer: Peer) -> dict[str, bytes]: ...
def _default_mode(invite: Optional[str]) -> str: ...
def _download_extras(peer: Peer, donors: list[str], timeout: float) -> Optional[bytes]: ...
def _extras_are_wanted(peer: Peer) -> bool: ...
def _offer_extras(peer: Peer, extras: bytes) -> None: ...
def _invite_in(text: bytes) -> str: ...
def _typed_path(path: _Path) -> Path: ...
def _load_file_or_newest(path: _Path) -> tuple[Checkpoint, bool, List[str]]: ...
def _weights_of(checkpoint: Checkpoint, layout: str) -> tuple[
    List[tuple[str, str, List[int], bytearray, str]], bytes, int, str]: ...

"""RunBucket: the checkpoints of a run with an invite, with Optimizer(checkpoints="s3://...").

Unlike an OwnFolder, all machines can be given the same one. They meet through the invite.
"""

from typing import Optional

from moshpit import Error
from moshpit._folder import files
from moshpit._folder.bucket import BucketPath
from moshpit._folder.checkpoints import Checkpoints, Taken
from moshpit._folder.peers import USUAL_REFRESH, Registry
from moshpit._folder.turns import Turns
from moshpit._moshpit import Checkpoint, Peer, _checkpoint_to_continue, _fit_checkpoint


class RunBucket:
    is_shared = True

    def __init__(self, path: BucketPath) -> None:
        self.path = path
        registry = Registry(path)
        files.prepare(path, registry.folder)
        self._checkpoints = Checkpoints(path, registry, USUAL_REFRESH)
        self.is_its_turn = Turns(self._checkpoints).is_up

    def load(self, invite: Optional[str]) -> Optional[Checkpoint]:
        """A failure is an error: no other machine has checkpoints to resume from."""
        def newest() -> Optional[Checkpoint]:
            try:
                return _checkpoint_to_continue(invite, str(self.path))
            except Error as error:
                if error.cause != "no_checkpoint":
                    raise
                return None

        try:
            return self._checkpoints.load_insistently(newest)
        except OSError as error:
            raise Error("io", str(error)) from None

    def fit(self, checkpoint: Checkpoint, peer: Peer, steps: int) -> None:
        if not peer.started_the_run:
            _fit_checkpoint(checkpoint, peer, steps, None)
            return
        with self._checkpoints.locked(wait=True):
            self._checkpoints.fit(checkpoint, peer, steps)

    def write(self, taken: Taken) -> None:
        self._checkpoints.write(taken, "")

    def close(self) -> None:
        """Only a save holds a lock."""

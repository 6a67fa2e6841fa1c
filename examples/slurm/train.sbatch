#!/bin/bash
# Each task of this array is one peer. In a folder that all nodes mount, one for each run:
#
#   (umask 077; moshpit invite new HOST:4000 > run.invite)
#   moshpit helper --invite-file run.invite &    # on HOST
#   sbatch train.sbatch --data DIR --steps 100000
#
# The arguments go to `moshpit run`. See docs/guide/schedulers.md.

#SBATCH --job-name=moshpit
#SBATCH --array=0-3
#SBATCH --time=4:00:00
#SBATCH --requeue
#SBATCH --signal=B:USR1@120
#SBATCH --output=task-%a.log
#SBATCH --open-mode=append

# A task that starts after the end of the run would wait for it forever, or train it again.
[ -e run.finished ] && exit 0

task=$SLURM_ARRAY_TASK_ID
# Slurm does not requeue a task that reaches its time limit, so the task does that before.
trap 'scontrol requeue "${SLURM_ARRAY_JOB_ID}_$task"' USR1
# The peer gets SIGTERM too, and saves a checkpoint. Slurm kills it as soon as this script ends.
trap : TERM

MOSHPIT_INVITE_FILE=run.invite moshpit run --checkpoints "checkpoints/$task" \
  --shard "$task/$SLURM_ARRAY_TASK_COUNT" --save "model-$task.bin" "$@" &
peer=$!

# A signal ends `wait` early.
while wait "$peer"; status=$?; kill -0 "$peer" 2>/dev/null; do :; done
[ "$status" = 0 ] && touch run.finished
exit "$status"

# One machine of a run: launch it once for each. With num_nodes, one preemption would stop them all.
name: moshpit
workdir: .
resources:
  accelerators: L4:1
  use_spot: true
  ports: 4000
envs:
  MOSHPIT_RUN: s3://my-bucket/run-1
  AWS_REGION: us-east-1
secrets:
  AWS_ACCESS_KEY_ID: null
  AWS_SECRET_ACCESS_KEY: null
setup: |
  ~/.local/bin/uv venv --python 3.12 ~/training
  ~/.local/bin/uv pip install --python ~/training -r requirements.txt "$(ls moshpit_sgd-*.whl)[buckets]"
run: |
  . ~/training/bin/activate
  exec moshpit launch --advertise "$(curl -fsS https://checkip.amazonaws.com):4000" -- python train.py

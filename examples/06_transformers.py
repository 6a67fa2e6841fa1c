"""Fine-tunes a pretrained language model on a text with transformers.Trainer.

Run the same command on every machine. The lines marked "added" are all that moshpit needs.
"""

import argparse
import pathlib

import moshpit  # added
import torch
from transformers import AutoModelForCausalLM, AutoTokenizer, Trainer, TrainingArguments

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("text", type=pathlib.Path, help="a UTF-8 file; with --steps, any for each")
parser.add_argument("--model", default="distilbert/distilgpt2", help="a name or a folder")
parser.add_argument("--lora", action="store_true", help="train and send only LoRA adapters")
parser.add_argument("--epochs", type=float, default=1, help="of all machines together")
parser.add_argument("--steps", type=int, default=-1, help="of each machine, in place of --epochs")
parser.add_argument("--run", help="a shared folder or an invite")
parser.add_argument("--min-peers", type=int, default=1)
args = parser.parse_args()

model: torch.nn.Module = AutoModelForCausalLM.from_pretrained(args.model)
if args.lora:
    import peft
    model = peft.get_peft_model(model, peft.LoraConfig(task_type="CAUSAL_LM"))
tokens = AutoTokenizer.from_pretrained(args.model)(args.text.read_text("utf-8"), verbose=False)
data = [{"input_ids": piece, "labels": piece}
        for piece in torch.tensor(tokens["input_ids"]).unfold(0, 64, 64)]
training, held_out = data[:-8], data[-8:]

trainer = Trainer(model, TrainingArguments(
    "output", num_train_epochs=args.epochs, max_steps=args.steps, per_device_train_batch_size=2,
    learning_rate=2e-3 if args.lora else 1e-4, warmup_steps=0.1, save_strategy="no",
    logging_steps=20),
    train_dataset=training, eval_dataset=held_out)
moshpit.attach(trainer, keep_batch=True, run=args.run,  # added
               min_peers=args.min_peers)
before = trainer.evaluate()["eval_loss"]
trainer.train()
trainer.save_model()
print(f"done: held-out loss {before:.4f} before, {trainer.evaluate()['eval_loss']:.4f} after")

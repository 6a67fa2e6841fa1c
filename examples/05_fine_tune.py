"""Fine-tunes distilgpt2 on a book with LoRA, on machines that may join and leave at any time.

A round sends only the LoRA weights and their Adam state: 1.8 MB instead of 983 MB.

python3 05_fine_tune.py BOOK.txt --listen 0.0.0.0:4000    starts the run and prints an invite
python3 05_fine_tune.py BOOK.txt --join INVITE            joins it from another machine
"""

import argparse

import moshpit
import torch
from peft import LoraConfig, get_peft_model
from transformers import AutoModelForCausalLM, AutoTokenizer

options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
options.add_argument("book", help="a plain text file; each machine may use a different one")
options.add_argument("--join", metavar="INVITE", help="join a run instead of starting one")
options.add_argument("--listen", metavar="HOST:PORT", default="", help="the address to listen on")
options.add_argument("--minutes", type=float, default=10, help="the length of the run")
options = options.parse_args()

pretrained = "distilbert/distilgpt2"
tokenizer = AutoTokenizer.from_pretrained(pretrained)
model = get_peft_model(AutoModelForCausalLM.from_pretrained(pretrained),
                       LoraConfig(task_type="CAUSAL_LM", fan_in_fan_out=True))
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-3)
trained = moshpit.TorchModel(model, optimizer)  # frozen weights are not sent

if options.join is not None:
    peer = moshpit.Peer.join_run(options.join, listen=options.listen)
else:
    plan = moshpit.plan_for(trained, model=pretrained, period_time=5,
                            steps=round(12 * options.minutes))
    peer = moshpit.Peer.start_run(plan, listen=options.listen)
    print(peer.invite(), flush=True)

with open(options.book, encoding="utf-8") as book:
    tokens = torch.tensor(tokenizer(book.read(), verbose=False)["input_ids"])
trainer = moshpit.Trainer(peer, trained)  # a peer that joins downloads the run's state
while not trainer.finished():
    starts = torch.randint(len(tokens) - 64, (4, 1))
    batch = tokens[starts + torch.arange(64)]
    optimizer.zero_grad()
    loss = model(input_ids=batch, labels=batch).loss
    loss.backward()
    if trainer.after_batch(len(batch), loss.item()):
        print(f"{100 * trainer.progress():.0f} %: {len(peer.members())} peers, loss {loss:.2f}")
trainer.finish()
model.save_pretrained("fine-tuned")
prompt = tokenizer("It was a dark night", return_tensors="pt")
written = model.generate(**prompt, max_new_tokens=40, do_sample=True, pad_token_id=0)
print(tokenizer.decode(written[0]))

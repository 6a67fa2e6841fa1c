// What happened, the latest first, and the table of all members.
import { amount, brief, colour, duration, loss } from "/words.js";

const statusNames = { begins: "starting", trains: "training", quiet: "stalled", lost: "lost" };

function line(kind, className, text) {
  const made = document.createElement(kind);
  made.className = className;
  made.textContent = text;
  return made;
}

export function drawEvents(list, run) {
  const lines = run.events.slice().reverse().map((event) => {
    const made = line("li", event.kind, "");
    const ago = run.second - event.second;
    made.append(line("time", "", ago < 1 ? "now" : `${duration(ago)} ago`),
                line("span", "", event.sentence));
    return made;
  });
  if (lines.length === 0) lines.push(line("li", "note", "No peer has joined or left yet."));
  list.replaceChildren(...lines);
}

function row(member) {
  const made = document.createElement("tr");
  made.className = member.state;
  const name = line("td", "", "");
  const dot = line("span", "dot", "");
  dot.style.background = colour(member.peer);
  name.append(dot, brief(member.peer));
  const number = (text) => line("td", "number", text);
  made.append(name, line("td", "", statusNames[member.state]),
              line("td", "", member.place || "no group"),
              number(amount(member.step)), number(amount(member.local_steps)),
              number(amount(member.local_steps_per_second)),
              number(member.local_steps === 0 ? "–" : loss(member.loss)),
              line("td", "", member.addresses[0] ?? "outbound only"));
  return made;
}

export function drawMembers(body, members) {
  body.replaceChildren(...members.map(row));
}

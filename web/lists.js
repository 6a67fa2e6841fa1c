// A released route, which the page itself does not import (docs/reference/compatibility.md).
// What happened, the latest first, the findings, and the tables of members and helpers.
import {
  amount, brief, bytes, colour, completeShare, duration, loss, roundTime, shortTime,
} from "/words.js";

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

export function drawFindings(list, findings) {
  list.replaceChildren(...findings.map((one) => line("li", one.kind, one.sentence)));
}

const number = (text) => line("td", "number", text);

function nameCell(peer) {
  const cell = line("td", "", "");
  const dot = line("span", "dot", "");
  dot.style.background = colour(peer.peer);
  const name = line("bdi", "name", peer.name);
  name.title = peer.name;
  cell.append(dot, name, line("span", "id", brief(peer.peer)));
  return cell;
}

function networkCells(peer) {
  return [number(bytes(peer.bytes_sent)), number(bytes(peer.bytes_received)),
          line("td", "", peer.addresses[0] ?? "outbound only")];
}

// An averaging step is named only when it lasts, which is when the peer explains it.
function statusCell(member) {
  const isBusy = member.activity !== "training" &&
    (member.activity !== "averaging" || member.waiting_for !== "");
  const isCurrent = isBusy && member.state !== "lost";
  const cell = line("td", "", isCurrent ? member.activity : statusNames[member.state]);
  cell.title = member.waiting_for;
  return cell;
}

const percent = (share) => share === null ? "–" : `${Math.round(100 * share)}%`;
const goodput = (use) => use ? `${Math.round(100 * use.share)}% (${use.largest_loss})` : "–";

function row(member) {
  const made = line("tr", member.state, "");
  const delay = member.delay.arrival + member.delay.transfer;
  made.append(nameCell(member), statusCell(member), line("td", "", member.site || "–"),
              line("td", "", member.place || "no group"),
              number(amount(member.step)), number(amount(member.local_steps)),
              number(amount(member.local_steps_per_second)),
              number(member.local_steps === 0 ? "–" : loss(member.loss)),
              number(percent(member.work_share)), number(goodput(member.goodput)),
              number(completeShare(member.rounds)), number(roundTime(member.rounds)),
              number(member.rounds ? shortTime(delay) : "–"), ...networkCells(member));
  return made;
}

export function drawMembers(body, members) {
  body.replaceChildren(...members.map(row));
}

export function drawHelpers(body, helpers) {
  body.replaceChildren(...helpers.map((helper) => {
    const made = line("tr", "", "");
    made.append(nameCell(helper), ...networkCells(helper));
    return made;
  }));
}

// What the table of machines can tell of each one.
//
// `value` sorts a column, and `words` or `cell` shows it. `from` is the narrowest screen that has
// room for it (style.css). A column without `from` appears only in a machine's details.
import { bar, dot, nameTag, tag } from "/html.js";
import { statusOf, toneOf } from "/status.js";
import { amount, brief, bytes, colour, loss, nameOf, percent, shortAmount, shortTime }
  from "/words.js";

const hasGrid = (run) => run.mode !== "auto";
const isAuto = (run) => run.mode === "auto";
const anyHas = (key) => (run) => run.members.some((member) => member[key]);

// With a grid, the dot has the machine's colour in the picture of the groups.
function nameCell(member, run) {
  return tag("button", "", hasGrid(run) ? dot(colour(member.peer)) : "", nameTag(nameOf(member)),
             tag("span", "id", brief(member.peer)));
}

function siteCell(member) {
  return member.site ? tag("span", "row", dot(colour(member.site)), nameTag(member.site)) : "";
}

function statusCell(member) {
  const made = tag("span", `pill ${toneOf(member)}`, statusOf(member));
  return Object.assign(made, { title: member.waiting_for });
}

function workCell(member, run) {
  const largest = Math.max(...run.members.map((one) => one.work_share ?? 0));
  const share = member.work_share;
  const words = share > 0 && share < 0.1 ? `${(100 * share).toFixed(1)}%` : percent(share);
  return tag("span", "work", bar(largest > 0 ? share / largest : 0), tag("span", "", words));
}

export const columns = [
  { title: "Machine", from: "phone", kind: "machine", value: nameOf, cell: nameCell },
  { title: "Status", from: "phone", kind: "status", value: statusOf, cell: statusCell },
  { title: "Member", from: "tablet", kind: "text", applies: anyHas("member"),
    value: (one) => one.member ?? "", cell: (one) => nameTag(one.member ?? "") },
  { title: "Site", from: "tablet", kind: "text", applies: anyHas("site"),
    value: (one) => one.site, cell: siteCell },
  { title: "Group", from: "tablet", kind: "text", applies: hasGrid,
    value: (one) => one.place || "no group" },
  { title: "Work", from: "phone", kind: "share", applies: isAuto,
    hint: "Its share of the samples that recently reached the model",
    value: (one) => one.work_share, cell: workCell },
  { title: "Samples", from: "tablet", applies: isAuto, hint: "That reached the model, in total",
    value: (one) => one.contributed_samples, words: shortAmount },
  { title: "Step", from: "laptop", applies: hasGrid, value: (one) => one.step, words: amount },
  { title: "Local steps", from: "desktop", value: (one) => one.local_steps, words: amount },
  { title: "Steps/s", from: "laptop", value: (one) => one.local_steps_per_second, words: amount },
  { title: "Loss", from: "phone", value: (one) => one.loss,
    cell: (one) => one.loss === null && one.local_steps > 0 ? "NaN" : loss(one.loss) },
  { title: "Goodput", from: "laptop", hint: "The share of time that went into work that was kept",
    value: (one) => one.goodput?.share, words: percent },
  { title: "Round", from: "desktop", hint: "The mean of its last 20 rounds",
    value: (one) => one.rounds && one.rounds.matching + one.rounds.reducing, words: shortTime },
  { title: "Waited for", from: "desktop", hint: "By its group, in each round",
    value: (one) => one.rounds && one.delay.arrival + one.delay.transfer, words: shortTime },
  { title: "Sent", from: "laptop", value: (one) => one.bytes_sent, words: bytes },
  { title: "Received", from: "desktop", value: (one) => one.bytes_received, words: bytes },
  { title: "Complete rounds", value: (one) => one.rounds?.complete_share, words: percent },
  { title: "Most lost time", value: (one) => one.goodput?.largest_loss ?? "none" },
  { title: "Waits for", value: (one) => one.waiting_for || "nothing" },
  { title: "Address", value: (one) => one.addresses.join(", ") || "outbound only" },
  { title: "Peer id", value: (one) => one.peer },
];

export function contentOf(column, member, run) {
  if (column.cell) return column.cell(member, run);
  return column.words ? column.words(column.value(member)) : column.value(member);
}

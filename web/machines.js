// The table of machines: sorts it, filters it, and opens a machine's details on a click.
import { columns, contentOf } from "/columns.js";
import { element, fill, show, tag } from "/html.js";
import { statusOf } from "/status.js";
import { amount, brief, nameOf } from "/words.js";

const filter = element("filter");
const opened = new Set();
let order = { column: columns[0], direction: 1 };
let run = null;

const byName = new Intl.Collator("en", { numeric: true }).compare;

// What is unknown comes last in both directions.
function compare(one, other) {
  const [first, second] = [one, other].map((member) => order.column.value(member) ?? null);
  if (first === null || second === null) return (first === null) - (second === null);
  return order.direction * (typeof first === "string" ? byName(first, second) : first - second);
}

// The whole name of a site means that site alone, though other names may contain it.
function matching(members, text) {
  const inSite = members.filter((member) => text !== "" && member.site === text);
  if (inSite.length > 0) return inSite;
  return members.filter((member) =>
    [member.name, member.member, member.site, statusOf(member), brief(member.peer)]
      .some((words) => words?.toLowerCase().includes(text.trim().toLowerCase())));
}

const classOf = (column) => `${column.kind ?? "number"} from-${column.from}`;

function heading(column) {
  const button = Object.assign(tag("button", "", column.title), { value: column.title });
  const made = Object.assign(tag("th", classOf(column), button), { title: column.hint ?? "" });
  if (column === order.column) {
    made.setAttribute("aria-sort", order.direction > 0 ? "ascending" : "descending");
  }
  return made;
}

function details(member, all, span) {
  const pairs = all.slice(1).map((column) => tag(
    "div", column.from ? `until-${column.from}` : "",
    tag("dt", "", column.title), tag("dd", "", contentOf(column, member, run))));
  const name = tag("div", "", tag("dt", "", "Name"), tag("dd", "", nameOf(member)));
  const cell = tag("td", "", tag("dl", "", name, ...pairs));
  return tag("tr", "details", Object.assign(cell, { colSpan: span }));
}

function row(member, inTable) {
  const made = tag("tr", member.state, ...inTable.map((column) =>
    tag("td", classOf(column), contentOf(column, member, run))));
  made.dataset.peer = member.peer;
  made.querySelector("button").setAttribute("aria-expanded", opened.has(member.peer));
  return made;
}

function draw() {
  if (!run) return;
  const all = columns.filter((column) => column.applies?.(run) ?? true);
  const inTable = all.filter((column) => column.from);
  const members = matching(run.members, filter.value).sort(compare);
  fill(element("headings"), inTable.map(heading));
  // A cell that spans hidden columns too would make room for them.
  const span = [...element("headings").children].filter((one) => one.offsetWidth > 0).length;
  fill(element("members"), members.flatMap((member) => opened.has(member.peer)
    ? [row(member, inTable), details(member, all, span)] : [row(member, inTable)]));
  const part = members.length < run.members.length ? `${amount(members.length)} of ` : "";
  show("listed", part + amount(run.members.length));
}

export function drawMachines(newest) {
  run = newest;
  draw();
}

export function filterMachines(text) {
  filter.value = text;
  draw();
  element("machines-card").scrollIntoView();
}

filter.addEventListener("input", draw);

element("headings").addEventListener("click", (click) => {
  const column = columns.find((one) => one.title === click.target.closest("button")?.value);
  if (!column) return;
  const isText = ["machine", "status", "text"].includes(column.kind);
  order = { column, direction: column === order.column ? -order.direction : isText ? 1 : -1 };
  draw();
});

element("members").addEventListener("click", (click) => {
  const peer = click.target.closest("tr")?.dataset.peer;
  if (peer && !opened.delete(peer)) opened.add(peer);
  draw();
});

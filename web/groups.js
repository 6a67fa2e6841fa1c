// Who meets whom: a circle for each grid key, and in it the peers that stand under that key.
import { keep, make, set } from "/svg.js";
import { brief, colour } from "/words.js";

const width = 640;
// Of a grid with more keys only those are drawn under which somebody stands.
const mostKeys = 64;
const largestGroup = 260;
const longestLabel = 10;

const groups = new Map();
const peers = new Map();

// "(2,*)": the digits that the members of a group have in common, in the order of the grid.
function keysOf(run) {
  const present = new Set(run.members.map((member) => member.place || "no group"));
  const places = run.side ** (run.dimensions - 1);
  if (places > mostKeys || run.members.length === 0) return [...present].sort();
  const [some] = present;
  const open = some.replace(/[()]/g, "").split(",").indexOf("*");
  if (open < 0) return [...present].sort();
  for (let place = 0; place < places; ++place) {
    const digits = [];
    for (let rest = place; digits.length < run.dimensions - 1; rest = Math.floor(rest / run.side)) {
      digits.unshift(rest % run.side);
    }
    digits.splice(open, 0, "*");
    present.add(`(${digits.join(",")})`);
  }
  return [...present].sort();
}

// In full rows, if that does not make them twice as long as there are rows.
function columnsFor(count) {
  const least = Math.ceil(Math.sqrt(count));
  for (let columns = least; columns <= 2 * Math.sqrt(count); ++columns) {
    if (count % columns === 0) return columns;
  }
  return least;
}

function arrange(keys) {
  const columns = columnsFor(keys.length);
  const size = Math.min(width / columns, largestGroup);
  const places = keys.map((key, index) => {
    const row = Math.floor(index / columns);
    const inRow = Math.min(columns, keys.length - row * columns);
    const left = (width - inRow * size) / 2;
    return [key, { x: left + (index % columns + 0.5) * size, y: (row + 0.5) * size }];
  });
  return { size, height: Math.ceil(keys.length / columns) * size, centres: new Map(places) };
}

function makeGroup(drawing) {
  const group = make(drawing, "g");
  drawing.prepend(group);  // behind the peers
  make(group, "circle");
  make(group, "text");
  return group;
}

function makePeer(drawing, peer) {
  const group = make(drawing, "g", "peer");
  make(group, "title");
  make(group, "circle").style.fill = colour(peer);
  make(group, "text");
  return group;
}

function drawGroup(group, key, centre, radius, isEmpty) {
  const [circle, label] = group.children;
  set(circle, { class: isEmpty ? "group empty" : "group", cx: centre.x, cy: centre.y, r: radius });
  set(label, { x: centre.x, y: centre.y + 4, "text-anchor": "middle" });
  label.textContent = key;
}

// Names such as "cluster-node-17" differ at their end.
function shortened(name) {
  const letters = [...name];
  if (letters.length <= longestLabel) return name;
  return `${letters.slice(0, 3).join("")}…${letters.slice(4 - longestLabel).join("")}`;
}

function drawPeer(member, centre, angle, distance, radius) {
  const group = peers.get(member.peer);
  const [title, circle, label] = group.children;
  const x = centre.x + distance * Math.sin(angle);
  const y = centre.y - distance * Math.cos(angle);
  group.setAttribute("class", `peer ${member.state}`);
  group.style.transform = `translate(${x.toFixed(1)}px, ${y.toFixed(1)}px)`;
  circle.setAttribute("r", radius);
  title.textContent = `${member.name} (${brief(member.peer)})`;
  label.textContent = shortened(member.name || brief(member.peer));
  set(label, { y: radius + 11, visibility: radius < 9 ? "hidden" : "visible" });
}

export function drawGroups(drawing, run) {
  const keys = keysOf(run);
  const { size, height, centres } = arrange(keys);
  const largest = size * 0.46;
  set(drawing, { viewBox: `0 0 ${width} ${Math.max(height, 1)}` });
  keep(drawing, groups, new Set(keys), makeGroup);
  keep(drawing, peers, new Set(run.members.map((member) => member.peer)), makePeer);
  for (const key of keys) {
    const members = run.members.filter((member) => (member.place || "no group") === key);
    const distance = members.length === 1 ? largest * 0.62 : largest * 0.7;
    const room = (Math.PI * distance) / Math.max(members.length, 3);
    const radius = Math.min(largest * 0.24, room * 0.6, 14);
    drawGroup(groups.get(key), key, centres.get(key), largest, members.length === 0);
    members.forEach((member, index) => {
      const angle = (2 * Math.PI * index) / members.length;
      drawPeer(member, centres.get(key), angle, distance, radius);
    });
  }
}

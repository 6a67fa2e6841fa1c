// How the machines reach each other: the pairs on each kind of path, and the helpers.
import { element, fill, show, tag } from "/html.js";
import { amount, brief, bytes, counted, nameOf } from "/words.js";

const meanings = {
  direct: "one has an open port",
  lan: "behind one router",
  punched: "through both NATs",
  proxied: "through a proxy",
  relayed: "through a helper",
  none: "not connected",
  unknown: "not reported",
};
const mostNames = 3;

// The machines that are in most of these pairs: there the cause is likely to be.
function commonNames(pairs, names) {
  const counts = new Map();
  for (const peer of pairs.flatMap((pair) => [pair.from, pair.to])) {
    counts.set(peer, (counts.get(peer) ?? 0) + 1);
  }
  const peers = [...counts.keys()].sort((one, other) => counts.get(other) - counts.get(one));
  const more = peers.length > mostNames ? ` and ${peers.length - mostNames} more` : "";
  return peers.slice(0, mostNames).map((peer) => names.get(peer) ?? brief(peer)).join(", ") + more;
}

// A large run lists only some pairs, the direct ones last. Once it has come to those, all pairs
// that it leaves out are direct.
function kindsOfPaths(run) {
  const names = new Map(run.members.map((member) => [member.peer, nameOf(member)]));
  const unlisted = Math.max((names.size * (names.size - 1)) / 2 - run.paths.length, 0);
  const kinds = Object.entries(meanings).map(([path, meaning]) => {
    const pairs = run.paths.filter((pair) => pair.path === path);
    return { path, meaning, count: pairs.length,
             who: path === "direct" ? "" : commonNames(pairs, names) };
  });
  if (kinds[0].count > 0) kinds[0].count += unlisted;
  else kinds.at(-1).count += unlisted;
  return kinds.filter((kind) => kind.count > 0);
}

function segment(kind) {
  const made = tag("i", `path-${kind.path}`);
  made.style.flexGrow = kind.count;
  return made;
}

function pathLine(kind) {
  const note = kind.who ? `${kind.meaning}: ${kind.who}` : kind.meaning;
  return tag("li", "row", tag("i", `dot path-${kind.path}`), tag("b", "", kind.path),
             tag("span", "total", counted(kind.count, "pair")), tag("span", "note", note));
}

function helperLine(helper) {
  const traffic = `sent ${bytes(helper.bytes_sent)}, received ${bytes(helper.bytes_received)}`;
  return tag("li", "", "Helper ", tag("bdi", "", nameOf(helper)),
             tag("span", "note", ` ${helper.addresses[0] ?? "outbound only"}`),
             tag("p", "note", traffic));
}

export function drawConnections(run) {
  const kinds = kindsOfPaths(run);
  const relayed = run.findings.filter((one) => one.kind === "relayed");
  element("connections-card").hidden = kinds.length === 0 && run.helpers.length === 0;
  fill(element("path-shares"), kinds.map(segment));
  fill(element("paths"), kinds.map(pathLine));
  fill(element("helpers"), run.helpers.map(helperLine));
  element("relayed").hidden = relayed.length === 0;
  show("relayed-title", `Why traffic is relayed (${amount(relayed.length)})`);
  fill(element("relayed-reasons"), relayed.map((one) => tag("li", "note", one.sentence)));
}

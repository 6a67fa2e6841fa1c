// Which machine is in which site. A click on a site lists its machines in the table.
import { dot, element, fill, nameTag, tag } from "/html.js";
import { filterMachines } from "/machines.js";
import { statusOf, toneOf } from "/status.js";
import { colour, counted, nameOf, percent } from "/words.js";

// Beyond this many machines, each is a square and has its name in a tooltip.
const mostNames = 24;

function machine(member, hasName) {
  const made = tag("li", `${hasName ? "chip" : "square"} ${toneOf(member)}`,
                   hasName ? tag("bdi", "name", nameOf(member)) : "");
  made.title = `${nameOf(member)}: ${statusOf(member)}`;
  return made;
}

function heading(name, members) {
  const work = members.reduce((sum, member) => sum + (member.work_share ?? 0), 0);
  const size = counted(members.length, "machine") + (work > 0 ? `, ${percent(work)} of work` : "");
  const label = name === "" ? tag("span", "note", "In no site")
    : Object.assign(tag("button", "", dot(colour(name)), nameTag(name)), { value: name });
  return tag("div", "row", label, tag("span", "note", size));
}

export function drawSites(run) {
  const sites = new Map(run.sites.map((site) => [site.name, []]));
  const members = [...run.members]
    .sort((one, other) => nameOf(one).localeCompare(nameOf(other), "en", { numeric: true }));
  for (const member of members) {
    if (!sites.has(member.site)) sites.set(member.site, []);
    sites.get(member.site).push(member);
  }
  element("sites-card").hidden = run.mode !== "auto" || members.length === 0;
  fill(element("sites"), [...sites].map(([name, inSite]) => tag(
    "li", "", heading(name, inSite),
    tag("ul", "chips", ...inSite.map((member) => machine(member, members.length <= mostNames))))));
}

element("sites").addEventListener("click", (click) => {
  const button = click.target.closest("button");
  if (button) filterMachines(button.value);
});

// Whose samples have reached the model, in total.
import { bar, element, fill, nameTag, tag } from "/html.js";
import { amount, counted, percent, shortAmount } from "/words.js";

function line(contributor, largestShare) {
  const { name, machines, samples, share } = contributor;
  const total = tag("span", "total", shortAmount(samples), tag("b", "", percent(share)));
  total.title = `${amount(samples)} samples`;
  const present = tag("span", "note", machines > 0 ? counted(machines, "machine") : "not here");
  return tag("li", machines > 0 ? "" : "absent",
             tag("div", "row", nameTag(name || "unnamed"), present, total),
             bar(largestShare > 0 ? share / largestShare : 0));
}

export function drawContributors(contributors) {
  element("contributors-card").hidden = contributors.length === 0;
  fill(element("contributors"), contributors.map((one) => line(one, contributors[0].share)));
}

// The list of what has happened, the latest first.
import { element, fill, tag } from "/html.js";
import { clockTime } from "/words.js";

const lanes = { came: "join", back: "join", order: "order" };
export const laneOf = (event) => lanes[event.kind] ?? "leave";

export function eventLine(event) {
  return tag("li", "", tag("i", `mark ${laneOf(event)}`), tag("span", "", event.sentence));
}

// The list is long and seldom changes.
let drawn = "";

export function drawEvents(events, origin) {
  const wanted = JSON.stringify([events.length, events[0], events.at(-1), clockTime(origin)]);
  if (wanted === drawn) return;
  drawn = wanted;
  const lines = events.map((event) => {
    const line = eventLine(event);
    line.append(tag("time", "", clockTime(origin + event.second)));
    return line;
  });
  if (lines.length === 0) lines.push(tag("li", "note", "No machine has joined or left yet."));
  fill(element("events"), lines.reverse());
}

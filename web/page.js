// The live page: asks for the run once a second and draws it anew. docs/reference/json.md
// describes run.json.
import { drawCharts } from "/charts.js";
import { drawConnections } from "/connections.js";
import { drawContributors } from "/contributors.js";
import { drawEvents } from "/events.js";
import { drawGroups } from "/groups.js";
import { element } from "/html.js";
import { drawMachines } from "/machines.js";
import { drawSites } from "/sites.js";
import { drawDisconnected, drawSummary } from "/summary.js";

const oncePerSecond = 1000;
// As long as the server keeps a connection open.
const timeoutMilliseconds = 10_000;
// In seconds. An answer that seems older comes from a new server, or a clock has been set.
const oldestAnswer = 60;

// When the run's `second` was 0, in seconds since 1970. Answers differ in age, so the freshest one
// counts: otherwise all times would jitter.
let origin = -Infinity;
let lastSecond = 0;

function setOrigin(run) {
  const latest = Date.now() / 1000 - run.second;
  const isNewClock = run.second < lastSecond || latest - origin > oldestAnswer;
  origin = isNewClock ? latest : Math.min(origin, latest);
  lastSecond = run.second;
}

function draw(run) {
  setOrigin(run);
  drawSummary(run);
  drawCharts(run, origin);
  element("groups-card").hidden = run.mode === "auto";
  if (run.mode !== "auto") drawGroups(element("groups"), run);
  drawSites(run);
  drawContributors(run.contributors ?? []);
  drawConnections(run);
  drawEvents(run.events, origin);
  drawMachines(run);
}

async function look() {
  const run = await fetch("/run.json", { signal: AbortSignal.timeout(timeoutMilliseconds) })
    .then((answer) => answer.json()).catch(() => null);
  setTimeout(look, oncePerSecond);
  if (run) draw(run);
  else drawDisconnected();
}

look();

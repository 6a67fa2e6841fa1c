// The live page: asks for the run once a second and draws it anew. What is drawn stands in
// run.json (docs/reference/json.md); text from the network is only ever set as text.
import { drawCurve } from "/curve.js";
import { drawGroups } from "/groups.js";
import { drawEvents, drawFindings, drawHelpers, drawMembers } from "/lists.js";
import { amount, completeShare, duration, loss, roundTime } from "/words.js";

const oncePerSecond = 1000;
const element = (id) => document.getElementById(id);

function show(id, text) {
  const target = element(id);
  if (target.textContent !== text) target.textContent = text;
}

const isOver = (run) => run.steps > 0 && run.step >= run.steps;

function drawFigures(run) {
  const working = run.members.filter((member) => !["lost", "quiet"].includes(member.state));
  const speed = working.reduce((sum, member) => sum + member.local_steps_per_second, 0);
  const losses = working.filter((member) => member.local_steps > 0 && member.loss !== null)
    .map((member) => member.loss);
  const mean = losses.reduce((sum, one) => sum + one, 0) / losses.length;
  const isDiverged = losses.length === 0 && working.some((member) => member.local_steps > 0);
  show("model", `${run.model}, mode ${run.mode}, grid ${run.grid}`);
  const [step, steps, unit] = run.auto
    ? [run.auto.optimizer_step, run.auto.optimizer_steps, "optimizer steps"]
    : [run.step, run.steps, "averaging steps"];
  show("step", amount(step));
  show("steps", steps > 0 ? `of ${amount(steps)} ${unit}` : unit);
  const left = run.seconds_left === null ? "–" : duration(run.seconds_left);
  show("left", isOver(run) ? "0 s" : left);
  show("peers", amount(working.length));
  show("speed", amount(speed));
  show("loss", losses.length > 0 ? loss(mean) : isDiverged ? loss(null) : "–");
  element("progress").hidden = run.steps === 0;
  element("progress").value = steps > 0 ? step / steps : 0;
  document.title = `${run.members.length} peers – moshpit`;
}

function drawHealth(run) {
  show("complete", completeShare(run.rounds));
  show("round", roundTime(run.rounds));
  show("replicas", run.replicas_agree === null ? "–" : run.replicas_agree ? "agree" : "differ");
  show("average", run.average_age === null ? "none" : `${duration(run.average_age)} ago`);
  show("checkpoint", run.checkpoint ? `${duration(run.checkpoint.age)} ago` : "none");
  show("waiting", isOver(run) ? "The run is finished." : `The run waits for ${run.waiting_for}.`);
  show("goodput", run.goodput ? `Goodput: ${run.goodput.text}.` : "");
  element("goodput").hidden = !run.goodput;
  show("cadence", run.auto?.sentence ?? "");
  element("cadence").hidden = !run.auto;
  const sites = run.sites.map((site) => `${site.name} (${site.peers.length})`);
  show("sites", `Sites: ${sites.join(", ")}.`);
  element("sites").hidden = sites.length === 0;
  show("paths", `Paths: ${run.path_lines.join("; ")}.`);
  element("paths").hidden = run.path_lines.length === 0;
  drawFindings(element("findings"), run.findings);
  element("helpers-card").hidden = run.helpers.length === 0;
  drawHelpers(element("helpers"), run.helpers);
}

function draw(run) {
  drawFigures(run);
  drawHealth(run);
  drawGroups(element("groups"), run);
  drawCurve(element("curve"), run.moments);
  drawEvents(element("events"), run);
  drawMembers(element("members"), run.members);
}

function tellConnection(state, text) {
  element("connection").className = `pill ${state}`;
  show("connection", text);
}

async function look() {
  try {
    const answer = await fetch("/run.json");
    const run = await answer.json();
    draw(run);
    tellConnection(run.end && !isOver(run) ? "lost" : "live", run.end || "live");
  } catch {
    tellConnection("lost", "disconnected from moshpit");
  }
  setTimeout(look, oncePerSecond);
}

look();

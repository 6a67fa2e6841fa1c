// The run as a whole: its title, state and progress, the findings, and the key figures.
import { element, fill, show, tag } from "/html.js";
import {
  amount, byteRate, counted, duration, loss, percent, roundTime, shortTime, unknown,
} from "/words.js";

const tones = { training: "good", finished: "good", stalled: "bad", gone: "bad", paused: "warn" };
const stateNames = { waiting: "waiting to begin", gone: "nobody answers" };

function drawState(text, tone) {
  element("state").className = `pill ${tone ?? ""}`;
  show("state", text);
}

function drawHeader(run) {
  const title = run.model || "Training run";
  const state = stateNames[run.state] ?? run.state ?? "live";
  show("title", title);
  show("mode", run.mode === "auto" ? "auto mode" : `${run.mode} mode, grid ${run.grid}`);
  drawState(state, tones[run.state]);
  document.title = `${title}: ${state} – moshpit`;
}

// Auto mode counts optimizer steps, which only the machines that are present report.
let optimizerSteps = [null, 0];

function drawProgress(run) {
  if (run.auto) optimizerSteps = [run.auto.optimizer_step, run.auto.optimizer_steps];
  const [step, steps, unit] = run.mode === "auto"
    ? [...optimizerSteps, "optimizer steps"] : [run.step, run.steps, "averaging steps"];
  const isFinished = run.state === "finished";
  const hasEnd = steps > 0 && run.steps > 0;
  const share = isFinished ? 1 : hasEnd ? Math.min(step / steps, 1) : 0;
  const hasEstimate = run.state === "training" && run.seconds_left !== null;
  show("step", amount(isFinished && hasEnd ? steps : step));
  show("steps", hasEnd ? `of ${amount(steps)} ${unit}` : unit);
  show("done", hasEnd ? `${Math.floor(100 * share)}%` : "");
  show("left", hasEstimate ? `${duration(run.seconds_left)} left` : "");
  element("progress").hidden = !hasEnd;
  element("progress").value = share;
}

// A relayed pair is no fault, so the card of connections lists it instead.
function drawFindings(run) {
  const findings = run.findings.filter((one) => one.kind !== "relayed");
  element("findings-card").hidden = findings.length === 0;
  show("findings-title", counted(findings.length, "finding"));
  fill(element("findings"), findings.map((one) =>
    tag("li", "", tag("b", "", one.kind), tag("span", "", one.sentence))));
}

function figure(label, value, note) {
  return tag("div", "card", tag("h2", "", label), tag("b", "", value), tag("p", "note", note));
}

// JSON has null for a loss that is not a number.
function lossFigure(run, working) {
  const begun = working.filter((member) => member.local_steps > 0);
  if (begun.length === 0) {
    const last = run.history?.loss.findLast((one) => one !== null);
    return figure("Loss", loss(last), last === undefined ? "" : "as last reported");
  }
  const losses = begun.map((member) => member.loss).filter((one) => one !== null);
  if (losses.length === 0) return figure("Loss", "NaN", "");
  const mean = losses.reduce((sum, one) => sum + one) / losses.length;
  return figure("Loss", loss(mean), `${loss(Math.min(...losses))} to ${loss(Math.max(...losses))}`);
}

function speedFigure(run, working) {
  if (run.mode !== "auto") {
    const speed = working.reduce((sum, member) => sum + member.local_steps_per_second, 0);
    return figure("Local steps a second", amount(speed), "of all machines");
  }
  const note = run.throughput ? `${run.throughput.toFixed(1)} × the fastest one` : "";
  return figure("Samples a second", amount(run.samples_per_second), note);
}

function machinesFigure(run, working) {
  const missing = run.members.length - working.length;
  const sites = run.sites.length > 0 ? `in ${counted(run.sites.length, "site")}` : "";
  return figure("Machines", amount(working.length),
                missing > 0 ? `and ${missing} stalled or lost` : sites);
}

function periodFigure(run) {
  if (run.mode !== "auto") return figure("Round", roundTime(run.rounds), "to match and average");
  if (!run.auto || run.auto.limited_by === "alone") return figure("Period", unknown, "");
  const steps = counted(Number(run.auto.period.toFixed(1)), "step");
  return figure("Period", shortTime(run.auto.period_seconds), `${steps}, ${run.auto.codec}`);
}

function drawFigures(run) {
  const working = run.members.filter((member) => !["lost", "quiet"].includes(member.state));
  const use = run.goodput;
  const lostTime = use?.largest_loss_share >= 0.005
    ? `${percent(use.largest_loss_share)} ${use.largest_loss}` : "";
  fill(element("figures"), [
    lossFigure(run, working), speedFigure(run, working), machinesFigure(run, working),
    figure("Goodput", percent(use?.share), lostTime), periodFigure(run),
    figure("Traffic", byteRate(run.bytes_per_second), "sent by all machines"),
  ]);
}

function drawAveraging(run) {
  const ago = (age) => (age ?? null) === null ? "none" : `${duration(age)} ago`;
  const isOver = ["finished", "stopped"].includes(run.state);
  const waiting = `The run waits for ${run.waiting_for}.`;
  show("waiting", isOver ? `The run is ${run.state}.` : waiting);
  show("cadence", run.auto?.sentence ?? "");
  show("complete", percent(run.rounds?.complete_share));
  show("round", roundTime(run.rounds));
  show("average", ago(run.average_age));
  show("replicas", run.replicas_agree === null ? unknown : run.replicas_agree ? "agree" : "differ");
  show("checkpoint", ago(run.checkpoint?.age));
}

export function drawSummary(run) {
  document.body.classList.remove("stale");
  drawHeader(run);
  drawProgress(run);
  drawFindings(run);
  drawFigures(run);
  drawAveraging(run);
}

export function drawDisconnected() {
  document.body.classList.add("stale");
  drawState("disconnected from moshpit", "bad");
  show("left", "");
  document.title = "disconnected – moshpit";
}

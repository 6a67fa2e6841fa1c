// The run's history as charts with one time axis, one cursor and one zoom. uPlot draws them.
import { timeAxis, valueAxis, valueRange } from "/axes.js";
import { eventLine } from "/events.js";
import { element, fill, show, tag } from "/html.js";
import { drawMarks, eventsNear, marksHeight } from "/marks.js";
import { amount, byteRate, clockTime, loss, lossTick, shortAmount, shortTime } from "/words.js";

// `keys` are arrays of run.history: the line, and then the top and the bottom of a band.
const charts = [
  { id: "loss", keys: ["loss", "largest_loss", "least_loss"], words: loss, axisWords: lossTick,
    axisWidth: 50 },
  { id: "samples", keys: ["samples_per_second"], words: amount, axisWords: shortAmount,
    axisWidth: 50 },
  { id: "machines", keys: ["machines"], words: amount, axisWords: amount, axisWidth: 62,
    isCount: true },
  { id: "period", keys: ["period_seconds"], words: shortTime, axisWords: shortTime, axisWidth: 50 },
  { id: "traffic", keys: ["bytes_per_second"], words: byteRate, axisWords: byteRate,
    axisWidth: 62 },
];
const mostEventsInTip = 4;
// In seconds, so that a new run's axis has room for its labels.
const shortestSpan = 10;

let times = [];
let events = [];
let zoom = null;

const styleColour = (name) => getComputedStyle(document.body).getPropertyValue(`--${name}`);

function timeRange() {
  const start = times[0] ?? Date.now() / 1000;
  // An event may be newer than the last point.
  const end = Math.max(times.at(-1) ?? 0, events.at(-1)?.time ?? 0);
  return zoom ?? [start, Math.max(start + shortestSpan, end)];
}

function setZoom(range) {
  zoom = range;
  element("unzoom").hidden = zoom === null;
  for (const chart of charts) chart.plot.setData(chart.plot.data);
}

function zoomToSelection(plot) {
  const { left, width } = plot.select;
  if (width === 0) return;
  const [from, to] = [plot.posToVal(left, "x"), plot.posToVal(left + width, "x")];
  plot.setSelect({ left: 0, width: 0 }, false);
  setZoom([from, Math.max(to, from + shortestSpan)]);
}

function valueWords(chart, index) {
  const [value, largest, least] = chart.values.map((values) => values[index] ?? null);
  const band = (least ?? null) === null ? "" : ` (${loss(least)} to ${loss(largest)})`;
  return chart.words(value) + band;
}

// Beside the cursor of the chart under the pointer: the time, and what happened then.
function drawTip(chart) {
  const { plot, tip } = chart;
  const { idx: index, left } = plot.cursor;
  tip.hidden = !chart.isPointedAt || (index ?? null) === null;
  if (tip.hidden) return;
  const near = eventsNear(plot, events, left);
  const lines = near.slice(0, mostEventsInTip).map(eventLine);
  const more = near.length - lines.length;
  fill(tip, [tag("p", "", `${clockTime(times[index])} `, tag("b", "", valueWords(chart, index))),
             tag("ol", "events", ...lines), tag("p", "note", more > 0 ? `and ${more} more` : "")]);
  const cursor = plot.over.getBoundingClientRect().left + left;
  const gap = 12;
  const fitsRight = cursor + gap + tip.offsetWidth < document.body.clientWidth;
  const wanted = fitsRight ? cursor + gap : Math.max(cursor - gap - tip.offsetWidth, gap);
  tip.style.left = `${wanted - (cursor - left)}px`;
}

function drawCursor(chart) {
  const index = chart.plot.cursor.idx ?? null;
  show(`${chart.id}-value`, index === null ? "" : valueWords(chart, index));
  drawTip(chart);
}

function seriesOf(chart) {
  const colour = () => styleColour(chart.id);
  const shade = () => `${colour()}26`;
  // A point between two gaps has no line.
  const alone = (plot) => plot.data[1].flatMap((value, index, all) =>
    value !== null && (all[index - 1] ?? all[index + 1] ?? null) === null ? [index] : []);
  const line = { stroke: colour, width: 1.75, points: { show: false, filter: alone, size: 4 } };
  if (chart.isCount) line.paths = uPlot.paths.stepped({ align: 1 });
  if (chart.keys.length === 1) return { series: [{}, { ...line, fill: shade }] };
  const edge = { stroke: "transparent", points: { show: false } };
  return { series: [{}, line, edge, { ...edge }], bands: [{ series: [2, 3], fill: shade }] };
}

function optionsOf(chart) {
  return {
    width: 0,
    height: 0,
    padding: [marksHeight, 18, 0, 0],
    legend: { show: false },
    cursor: { y: false, sync: { key: "run" }, drag: { setScale: false, dist: 8 },
              bind: { dblclick: () => () => setZoom(null) } },
    scales: { x: { range: timeRange }, y: { range: (_, ...ends) => valueRange(chart, ...ends) } },
    axes: [timeAxis(styleColour), valueAxis(chart, styleColour)],
    hooks: { draw: [(plot) => drawMarks(plot, events, styleColour)],
             setCursor: [() => drawCursor(chart)],
             setSelect: [(plot) => chart.isPointedAt ? zoomToSelection(plot)
                                                     : plot.setSelect({ width: 0 }, false)] },
    ...seriesOf(chart),
  };
}

function fitToBox(chart) {
  const { clientWidth: width, clientHeight: height } = chart.box;
  const hasChanged = width !== chart.plot.width || height !== chart.plot.height;
  if (width > 0 && hasChanged) chart.plot.setSize({ width, height });
}

function makePlot(chart) {
  chart.box = element(`${chart.id}-chart`).querySelector(".plot");
  chart.values = chart.keys.map(() => []);
  chart.tip = Object.assign(tag("div", "tip"), { hidden: true });
  chart.plot = new uPlot(optionsOf(chart), [[], ...chart.values], chart.box);
  chart.plot.over.append(chart.tip);
  chart.plot.over.addEventListener("mouseenter", () => {
    for (const other of charts) other.isPointedAt = other === chart;
  });
  new ResizeObserver(() => fitToBox(chart)).observe(chart.box);
}

// A loss that has fallen to a fraction is drawn by its logarithm, or there would be nothing to see
// of the rest of the run.
function needsLogarithm(arrays) {
  const known = arrays.flat().filter((value) => value !== null);
  const least = Math.min(...known);
  return least > 0 && Math.max(...known) / least > 5;
}

function drawChart(chart, run) {
  chart.values = chart.keys.map((key) => run.history?.[key] ?? []);
  chart.isLogarithmic = chart.id === "loss" && needsLogarithm(chart.values);
  const isEmpty = chart.values[0].every((value) => value === null);
  const isOfAutoMode = ["samples", "period"].includes(chart.id);
  element(`${chart.id}-chart`).hidden = isEmpty && isOfAutoMode && run.mode !== "auto";
  chart.box.classList.toggle("empty", isEmpty);
  const place = (value) => chart.isLogarithmic && value !== null ? Math.log(value) : value;
  chart.plot.setData([times, ...chart.values.map((values) => values.map(place))]);
}

export function drawCharts(run, origin) {
  times = (run.history?.second ?? []).map((second) => origin + second);
  events = run.events.map((event) => ({ ...event, time: origin + event.second }));
  for (const chart of charts) drawChart(chart, run);
  charts.forEach(fitToBox);
  show("loss-scale", charts[0].isLogarithmic ? "(log scale)" : "");
}

charts.forEach(makePlot);
element("unzoom").addEventListener("click", () => setZoom(null));
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => setZoom(zoom));

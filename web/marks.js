// Marks events above a chart, in a lane each for orders, joins and losses. A few events get a
// symbol and a line through the chart. Many become thin strokes, which show where they crowd.
import { laneOf } from "/events.js";

// The corners of each lane's symbol. style.css has the same shapes for the lists.
const symbols = {
  order: [[0, -1.1], [1.1, 0], [0, 1.1], [-1.1, 0]],
  join: [[0, -1], [1, 0.9], [-1, 0.9]],
  leave: [[0, 1], [1, -0.9], [-1, -0.9]],
};
// In CSS pixels.
const laneHeight = 8;
const leastRoomForSymbol = 20;
const leastRoomForLine = 50;
const reachOfCursor = 6;

export const marksHeight = Object.keys(symbols).length * laneHeight + 2;

function drawSymbol(canvas, corners, x, y, radius) {
  canvas.beginPath();
  for (const [right, down] of corners) canvas.lineTo(x + right * radius, y + down * radius);
  canvas.fill();
}

function drawLane(plot, corners, places, y) {
  const { ctx: canvas, bbox: box } = plot;
  const pixel = uPlot.pxRatio;
  const room = box.width / pixel / places.length;
  const radius = (pixel * (laneHeight - 1)) / 2;
  for (const x of places) {
    canvas.globalAlpha = 0.3;
    if (room >= leastRoomForLine) canvas.fillRect(x, y, pixel, box.top + box.height - y);
    canvas.globalAlpha = room >= leastRoomForSymbol ? 1 : 0.5;
    if (room >= leastRoomForSymbol) drawSymbol(canvas, corners, x + pixel / 2, y, radius);
    else canvas.fillRect(x, y - radius + pixel, pixel, 2 * radius - pixel);
  }
}

export function drawMarks(plot, events, styleColour) {
  const { min: start, max: end } = plot.scales.x;
  const visible = events.filter((event) => event.time >= start && event.time <= end);
  plot.ctx.save();
  Object.entries(symbols).forEach(([lane, corners], index) => {
    const places = visible.filter((event) => laneOf(event) === lane)
      .map((event) => Math.round(plot.valToPos(event.time, "x", true)));
    plot.ctx.fillStyle = styleColour(lane);
    drawLane(plot, corners, places, ((index + 0.5) * laneHeight + 1) * uPlot.pxRatio);
  });
  plot.ctx.restore();
}

// Orders first, because a crowd of joins must not hide one.
export function eventsNear(plot, events, left) {
  return events.filter((event) => Math.abs(plot.valToPos(event.time, "x") - left) <= reachOfCursor)
    .sort((one, other) => (other.kind === "order") - (one.kind === "order"));
}

// A released route, which the page itself does not import (docs/reference/compatibility.md).
// The loss against time: the mean of all peers, and between the least and the largest of them.
import { make, set } from "/svg.js";
import { duration, loss } from "/words.js";

const [width, height, left, bottom, top] = [420, 190, 44, 20, 8];
const parts = new Map();

function part(drawing, name, kind, className) {
  if (!parts.has(name)) parts.set(name, make(drawing, kind, className));
  return parts.get(name);
}

// A loss that has fallen to a fraction is drawn by its logarithm, or there would be nothing to see
// of the rest of the run.
function scale(least, largest) {
  const byFactors = least > 0 && largest / least > 5;
  const place = byFactors ? Math.log : (value) => value;
  const middle = byFactors ? Math.sqrt(least * largest) : (least + largest) / 2;
  const share = (value) =>
    (place(largest) - place(value)) / (place(largest) - place(least));
  return { share, marks: [least, middle, largest] };
}

export function drawCurve(drawing, moments) {
  set(drawing, { viewBox: `0 0 ${width} ${height}` });
  if (moments.length < 2) return;
  const [start, end] = [moments[0][0], moments.at(-1)[0]];
  const least = Math.min(...moments.map((moment) => moment[2]));
  const largest = Math.max(...moments.map((moment) => moment[4]), least + 1e-9);
  const x = (second) => left + ((second - start) / (end - start)) * (width - left - 4);
  const { share, marks } = scale(least, largest);
  const y = (value) => top + share(value) * (height - top - bottom);
  const line = (index) =>
    moments.map((moment) => `${x(moment[0]).toFixed(1)},${y(moment[index]).toFixed(1)}`);
  marks.forEach((value, index) => {
    const at = y(value);
    set(part(drawing, `rule${index}`, "line", "rule"), { x1: left, x2: width, y1: at, y2: at });
    const label = set(part(drawing, `mark${index}`, "text"), { x: 0, y: at + 4 });
    label.textContent = loss(value);
  });
  part(drawing, "between", "path", "between")
    .setAttribute("d", `M${line(4).join("L")}L${line(2).reverse().join("L")}Z`);
  part(drawing, "mean", "path", "mean").setAttribute("d", `M${line(3).join("L")}`);
  const time = set(part(drawing, "time", "text"), { x: width, y: height - 4 });
  set(time, { "text-anchor": "end" }).textContent = `last ${duration(end - start)}`;
}

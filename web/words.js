// Numbers as a person reads them, and the colour of a peer.

export function amount(value) {
  if (value >= 100) return Math.round(value).toLocaleString("en");
  return value === Math.round(value) ? String(value) : value.toPrecision(2);
}

export function loss(value) {
  return value === null ? "NaN" : value.toPrecision(3);
}

export function duration(seconds) {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${(seconds / 3600).toFixed(1)} h`;
  return `${(seconds / 86400).toFixed(1)} days`;
}

export function bytes(count) {
  const units = ["kB", "MB", "GB", "TB"];
  let scaled = count / 1000;
  for (; scaled >= 1000 && units.length > 1; units.shift()) scaled /= 1000;
  return `${scaled.toFixed(1)} ${units[0]}`;
}

export const shortTime = (time) =>
  time < 1 ? `${Math.round(1000 * time)} ms` : `${time.toFixed(1)} s`;
export const completeShare = (rounds) =>
  rounds ? `${Math.round(100 * rounds.complete_share)}%` : "–";
export const roundTime = (rounds) => rounds ? shortTime(rounds.matching + rounds.reducing) : "–";

// In the order in which peers are first seen, each as far from those before as can be: by the
// golden angle.
const hues = new Map();
export function colour(peer) {
  if (!hues.has(peer)) hues.set(peer, (12 + 137.5 * hues.size) % 360);
  return `hsl(${hues.get(peer)} 58% 46%)`;
}

export const brief = (peer) => peer.slice(0, 8);

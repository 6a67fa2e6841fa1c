// Numbers as a person reads them, and the colour of a name. What is unknown becomes a dash.

export const unknown = "–";
const orUnknown = (words) => (value) => (value ?? null) === null ? unknown : words(value);
const threeDigits = (value) => Number(value.toPrecision(3));

export const amount = orUnknown((value) =>
  value >= 100 ? Math.round(value).toLocaleString("en") : String(threeDigits(value)));

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
export const shortAmount = orUnknown((value) => compact.format(value));

export const counted = (count, noun) => `${amount(count)} ${noun}${count === 1 ? "" : "s"}`;
export const percent = orUnknown((share) => `${Math.round(100 * share)}%`);
export const loss = orUnknown((value) => value.toPrecision(3));

export function lossTick(value) {
  const rounded = Number(value.toPrecision(5));
  const isLong = rounded !== 0 && Math.abs(Math.log10(Math.abs(rounded))) > 4;
  return isLong ? rounded.toExponential() : String(rounded);
}

export const duration = orUnknown((seconds) => {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${(seconds / 3600).toFixed(1)} h`;
  return `${(seconds / 86400).toFixed(1)} days`;
});

export const shortTime = orUnknown((seconds) =>
  seconds > 0 && seconds < 1 ? `${Math.round(1000 * seconds)} ms` : `${amount(seconds)} s`);
export const roundTime = (rounds) => shortTime(rounds && rounds.matching + rounds.reducing);
export const completeShare = (rounds) => percent(rounds && rounds.complete_share);

export const dayFormat = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" });
export const clockFormat = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });

// The date only if it is not today's. `time` is in seconds since 1970.
export function clockTime(time) {
  const date = new Date(1000 * time);
  const isToday = date.toDateString() === new Date().toDateString();
  return (isToday ? "" : `${dayFormat.format(date)} `) + clockFormat.format(date);
}

export const bytes = orUnknown((count) => {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let scaled = count;
  for (; scaled >= 999.5 && units.length > 1; units.shift()) scaled /= 1000;
  return `${threeDigits(scaled)} ${units[0]}`;
});
export const byteRate = orUnknown((count) => `${bytes(count)}/s`);

// In the order in which names are first seen, each as far from those before as can be: by the
// golden ratio. Red is left out, because it means a fault.
const hues = new Map();
export function colour(name) {
  if (!hues.has(name)) hues.set(name, 35 + (180 + 107 * hues.size) % 280);
  return `hsl(${hues.get(name)} 58% 50%)`;
}

export const brief = (peer) => peer.slice(0, 8);
export const nameOf = (peer) => peer.name || brief(peer.peer);

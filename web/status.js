// What a machine is doing, in one word, and the tone in which the page shows it.

const stateNames = { begins: "starting", trains: "training", quiet: "stalled", lost: "lost" };
const tones = { training: "good", stalled: "bad", lost: "bad", paused: "warn" };

// An averaging step is named only when it lasts, which is when the peer explains it.
export function statusOf(member) {
  const isBusy = member.activity !== "training" &&
    (member.activity !== "averaging" || member.waiting_for !== "");
  return isBusy && member.state !== "lost" ? member.activity : stateNames[member.state];
}

export const toneOf = (member) => tones[statusOf(member)] ?? "plain";

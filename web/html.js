// Makes and updates the page's elements. A string always becomes text, never markup, because
// names and sentences come from other peers.

export const element = (id) => document.getElementById(id);

export function tag(kind, className, ...children) {
  const made = document.createElement(kind);
  if (className) made.className = className;
  made.append(...children.filter((child) => child !== ""));
  return made;
}

// A name that may be cut short, or be written from right to left.
export function nameTag(name) {
  return Object.assign(tag("bdi", "name", name), { title: name });
}

export function dot(colour) {
  const made = tag("i", "dot");
  made.style.background = colour;
  return made;
}

export function bar(share) {
  const filled = tag("i");
  filled.style.width = `${(100 * share).toFixed(1)}%`;
  return tag("span", "bar", filled);
}

function copyAttributes(shown, wanted) {
  for (const name of shown.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (shown.getAttribute(name) === value) continue;
    // The Content-Security-Policy forbids setting `style` as an attribute.
    if (name === "style") shown.style.cssText = value;
    else shown.setAttribute(name, value);
  }
}

// Changes only what differs, so that the focus, a selection and a tooltip outlast an update.
export function fill(parent, children) {
  const before = [...parent.childNodes];
  children.forEach((wanted, index) => {
    const shown = before[index];
    if (!shown) parent.append(wanted);
    else if (shown.isEqualNode(wanted)) return;
    else if (shown.nodeName !== wanted.nodeName || shown instanceof Text) shown.replaceWith(wanted);
    else {
      copyAttributes(shown, wanted);
      fill(shown, [...wanted.childNodes]);
    }
  });
  for (const extra of before.slice(children.length)) extra.remove();
}

// An element without text is hidden.
export function show(id, text) {
  fill(element(id), [new Text(text)]);
  element(id).hidden = text === "";
}

// Elements of a drawing that are made once and then changed, so that they can move.

export function make(parent, kind, className) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", kind);
  if (className) made.setAttribute("class", className);
  parent.append(made);
  return made;
}

export function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}

// The children of an element by the keys of what they show: makes those that are missing, and
// removes those whose key is gone.
export function keep(parent, shown, keys, makeOne) {
  for (const [key, element] of shown) {
    if (keys.has(key)) continue;
    element.remove();
    shown.delete(key);
  }
  for (const key of keys) {
    if (!shown.has(key)) shown.set(key, makeOne(parent, key));
  }
}

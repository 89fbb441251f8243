// DOM helpers. Never build elements from markup: names and labels are untrusted input.

const SVG = 'http://www.w3.org/2000/svg';

/** el creates an element. Function-valued properties become event listeners. */
export function el(tag, properties = {}, ...children) {
  return fill(document.createElement(tag), properties, children);
}

/** svg is like el, for SVG elements. */
export function svg(tag, attributes = {}, ...children) {
  return fill(document.createElementNS(SVG, tag), attributes, children);
}

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') {
      node.addEventListener(name, value);
    } else if (value !== undefined && value !== false) {
      node.setAttribute(name, value === true ? '' : value);
    }
  }
  node.append(...children);
  return node;
}

/** text sets a node's text only if it differs, which preserves the selection. */
export function text(node, value) {
  if (node.textContent !== String(value)) node.textContent = value;
}

/** attribute sets an attribute only if it differs. null removes it. */
export function attribute(node, name, value) {
  if (value === null) node.removeAttribute(name);
  else if (node.getAttribute(name) !== String(value)) node.setAttribute(name, value);
}

export const find = (selector, within = document) => within.querySelector(selector);

// Line breaks in names. A browser would break "web-1/shop" at the hyphen, or anywhere, but never at
// the slash.
import { el } from './dom.js';
import { printable } from './format.js';

// Two words of this length fit side by side on a phone.
const WORD_MAX = 16;

const splitLong = (name, where) => (name.length > WORD_MAX ? name.split(where) : [name]);

/** breakable returns nodes for a string. Only a word that is too long for a phone can be split. */
export function breakable(string) {
  return printable(string).split(/(\s+)/).flatMap((name) => {
    if (name.length <= WORD_MAX && !/-./.test(name)) return name;
    return splitLong(name, /(?<=[/:])/)
      .flatMap((part) => splitLong(part, /(?<=[-_.@])/))
      .flatMap((word) => [el('wbr'), el('span', { class: word.length > WORD_MAX ? 'long' : 'word' }, word)])
      .slice(1);
  });
}

/** showNames sets a node's content only if it differs, which preserves the focus and the selection. */
export function showNames(node, content) {
  const next = node.cloneNode();
  next.append(...[content].flat().flatMap((part) => (typeof part === 'string' ? breakable(part) : part)));
  next.normalize();
  if (!next.isEqualNode(node)) node.replaceChildren(...next.childNodes);
}

/** link returns a link to a 'lock' or a 'job'. */
export const link = (kind, name) => el('a', { href: `#${kind}=${encodeURIComponent(name)}` }, ...breakable(name));

const NAME_SIZE_MAX = 512;

/** nameProblem says why a node would reject a lock's name, or returns ''. */
export function nameProblem(name) {
  const size = new TextEncoder().encode(name).length;
  if (size > NAME_SIZE_MAX) return `No lock can have this name: it has ${size} bytes, and the limit is ${NAME_SIZE_MAX}.`;
  return name.includes('\0') ? 'No lock can have this name: it contains NUL.' : '';
}

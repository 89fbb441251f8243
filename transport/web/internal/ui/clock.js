// Machine time. Each page carries a timestamp, from which this clock runs until the next page.
import { attribute, text } from './dom.js';
import { duration } from './format.js';

let pageTime = 0;
let receivedAt = 0;

export function setTime(ms) {
  pageTime = ms;
  receivedAt = performance.now();
}

export const now = () => pageTime + performance.now() - receivedAt;

/** since makes a node show a running duration, or a dash if ms is null. */
export function since(node, ms) {
  attribute(node, 'data-since', ms);
  text(node, ms === null ? '–' : duration(now() - ms));
}

/** until formats a machine time as local time, with the date unless it is today. */
export function until(ms) {
  const then = new Date(Date.now() + ms - now());
  const day = then.toDateString() === new Date().toDateString() ? {} : { day: 'numeric', month: 'short' };
  return `until ${then.toLocaleString([], { ...day, hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })}`;
}

setInterval(() => {
  if (document.hidden) return;
  for (const node of document.querySelectorAll('[data-since]')) text(node, duration(now() - Number(node.dataset.since)));
}, 1000);

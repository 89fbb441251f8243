// Machine time. Each page carries a timestamp, from which this clock runs until the next page.
import { attribute, text } from './dom.js';
import { duration } from './format.js';

let pageTime = 0;
let receivedAt = 0;
let stoppedAt = Infinity;

export function setTime(ms) {
  pageTime = ms;
  receivedAt = performance.now();
}

/** stopTime keeps the clock from running past a reading of performance.now(). */
export function stopTime(at) {
  stoppedAt = at;
}

export const now = () => pageTime + Math.max(0, Math.min(performance.now(), stoppedAt) - receivedAt);

/** since makes a node show a running duration, or a dash if ms is null. */
export function since(node, ms) {
  attribute(node, 'data-since', ms);
  text(node, ms === null ? '–' : duration(now() - ms));
}

/** clockTime formats Unix milliseconds as local time, with the date unless it is today. */
export function clockTime(ms) {
  const then = new Date(ms);
  const day = then.toDateString() === new Date().toDateString() ? {} : { day: 'numeric', month: 'short' };
  return then.toLocaleString([], { ...day, hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
}

/** until formats a machine time in the future as local time. */
export const until = (ms) => `until ${clockTime(Date.now() + ms - now())}`;

setInterval(() => {
  if (document.hidden) return;
  for (const node of document.querySelectorAll('[data-since]')) text(node, duration(now() - Number(node.dataset.since)));
}, 1000);

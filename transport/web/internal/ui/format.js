// Human-readable numbers, durations and names.

const count = new Intl.NumberFormat('en');

export const number = (n) => count.format(n);

/** rate has no decimals, so that rates line up. */
export const rate = (n) => (n > 0 && n < 1 ? '<1' : number(Math.round(n)));

/** latency formats milliseconds with two digits or more. */
export const latency = (ms) => `${ms < 10 ? ms.toFixed(1) : number(Math.round(ms))} ms`;

/** duration rounds down: 59 s, 3 min, 1 h 59 min, 2 d 5 h. */
export function duration(ms) {
  const s = Math.max(0, Math.floor(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 48 * 3600) return `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min`;
  return `${number(Math.floor(s / 86400))} d ${Math.floor(s / 3600) % 24} h`;
}

/** took is like duration, but distinguishes the short runs of jobs: 40 ms, 90 s, 100 min. */
export function took(ms) {
  if (ms < 1000) return `${ms} ms`;
  if (ms < 180e3) return `${Math.floor(ms / 1000)} s`;
  return ms < 3 * 3600e3 ? `${Math.floor(ms / 60e3)} min` : duration(ms);
}

/** moment formats an RFC 3339 time in the reader's zone: today 04:00, Sat 19 Dec 03:00. */
export function moment(time) {
  const [then, now] = [new Date(time), new Date()];
  const clock = then.toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit' });
  if (then.toDateString() === now.toDateString()) return `today ${clock}`;
  const year = then.getFullYear() === now.getFullYear() ? undefined : 'numeric';
  return `${then.toLocaleDateString('en-GB', { weekday: 'short', day: 'numeric', month: 'short', year })} ${clock}`;
}

/** size formats a byte count with two or three digits. */
export function size(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let i = 0;
  for (; bytes >= 1000 && i < units.length - 1; i++) bytes /= 1000;
  return `${bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} ${units[i]}`;
}

/** who names a holder, a waiter or a session. The node chooses the name, as for lockd ls. */
export const who = (w) => w.client;

/** holder is like who, and adds whether the hold has been recalled. */
export function holder(h) {
  return who(h) + (h.wanted ? ' (wanted)' : '');
}

/** cutNote says how much of a list is shown, or is '' if all of it is. */
export const cutNote = (shown, all, noun) => (shown < all ? `${number(shown)} of ${number(all)} ${noun}` : '');

/** firstOf returns the first of count names, and says how many more there are. */
export function firstOf(names, count = names.length) {
  return (names[0] ?? '–') + (count > 1 ? ` and ${number(count - 1)} more` : '');
}

/** plural formats a count with its noun. */
export const plural = (n, noun, more = `${noun}s`) => `${number(n)} ${n === 1 ? noun : more}`;

const reasons = {
  ok: 'released', max_hold: 'expired', forced: 'released by force', session_gone: 'session ended', timeout: 'timed out',
  abandoned: 'canceled',
};

/** reason says why a hold or a wait ended. */
export const reason = (why) => reasons[why] || why;

/** printable drops a terminal's colors, and marks the controls that could hide or reorder text. */
export function printable(output) {
  return output.replace(/\x1b\[[\d;?]*[A-Za-z]/g, '').replace(/\r\n?/g, '\n').replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu, '\uFFFD');
}

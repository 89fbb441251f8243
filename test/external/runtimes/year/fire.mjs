// Runs node-cron, or the package cron that NestJS uses, on a simulated clock.
import { createRequire } from 'node:module';

const { ZONE, FROM, TO, EXPRESSIONS, NODE_MODULES } = process.env;
const timers = new Set();
let now = 0;

globalThis.Date = class extends Date {
  constructor(...parts) {
    super(...(parts.length > 0 ? parts : [now]));
  }
  static now = () => now;
};
globalThis.setTimeout = (callback, delay) => {
  const timer = { callback, at: now + Math.max(1, delay), ref() {}, unref() {} };
  timers.add(timer);
  return timer;
};
globalThis.clearTimeout = timer => timers.delete(timer);
process.env.TZ = ZONE;

const require = createRequire(`${NODE_MODULES}/`);
const fired = () => console.log(`${now} ${-60 * new Date().getTimezoneOffset()}`);
const start = {
  'node-cron': expression => require('node-cron').schedule(expression, fired, { timezone: ZONE }),
  cron: cronTime => require('cron').CronJob.from({ cronTime, onTick: fired, timeZone: ZONE }).start(),
}[process.argv[2]];

for (const expression of EXPRESSIONS.split('\n')) {
  console.log(`= ${expression}`);
  timers.clear();
  now = FROM * 1000;
  start(expression);
  for (;;) {
    await new Promise(setImmediate);
    const [next] = [...timers].sort((a, b) => a.at - b.at);
    if (next.at >= TO * 1000) {
      break;
    }
    timers.delete(next);
    now = next.at;
    next.callback();
  }
}

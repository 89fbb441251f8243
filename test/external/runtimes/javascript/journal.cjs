// Records what an application does with its lock, and follows the test's orders.

const { appendFileSync, existsSync, unlinkSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

function record(event, detail = '') {
  appendFileSync('journal', `${event} ${process.pid} ${detail}\n`);
}

async function hangIfOrdered(signal) {
  if (existsSync('hang')) {
    unlinkSync('hang');
    record('hang');
    await sleep(3_600_000, undefined, { signal });
  }
}

/** Works under the lock. */
exports.hold = async function hold(grant) {
  record('enter', grant.token);
  await hangIfOrdered();
  await sleep(2);
  grant.check();
  record('leave', grant.token);
};

/** Calls step repeatedly in two tasks, until the program should exit. */
exports.repeat = async function repeat(step) {
  async function task() {
    while (!existsSync('stop')) {
      record('wait');
      await step();
    }
  }
  try {
    await Promise.all([task(), task()]);
  } catch (error) {
    record('error', JSON.stringify(String(error)));
    throw error;
  }
};

/** Works as a scheduled job. */
exports.runSlot = async function runSlot(slot, signal) {
  record('run', slot.getTime());
  await hangIfOrdered(signal);
  record('done');
};

exports.tick = function tick() {
  record('tick');
};

/** Records an error, unless a slot's window has ended behind the killed run. */
exports.tickFailed = function tickFailed(error) {
  if (error.name !== 'NotRunError') {
    record('error', JSON.stringify(String(error)));
  }
};

// Records what an application does with its lock, and follows the test's orders.

const { appendFileSync, existsSync, unlinkSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

function record(event, detail = '') {
  appendFileSync('journal', `${event} ${process.pid} ${detail}\n`);
}

/** Works under the lock. */
exports.hold = async function hold(grant) {
  record('enter', grant.token);
  if (existsSync('hang')) {
    unlinkSync('hang');
    record('hang');
    await sleep(3_600_000);
  }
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

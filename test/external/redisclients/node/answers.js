// The steps of a mutex, for "answers": see contract.js.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

const LONG = 10_000; // milliseconds: longer than any step
const SHORT = 500;

// answers is called on one owner; other is a second one, with its own connection.
module.exports = async function answers(step, other, key) {
  const lock = await step('acquire', () => this.acquire(key, LONG));
  await step('acquire by another', () => other.acquire(key, LONG));
  if (this.held) await step('held', () => this.held(lock));
  await step('release', () => this.release(lock));
  await step('release again', () => this.release(lock));
  if (this.held) await step('held after the release', () => this.held(lock));
  if (this.extend) await extension(this, step, other, `${key}-extended`);
  const next = await loss(this, step, other, key);
  if (this.wait) await waiting(this, step, other, key, next);
  else await step('release by another', () => other.release(next));
  if (this.several) await several(this, step, other, [`${key}-1`, `${key}-2`]);
};

// extension extends a lock during its first TTL, and checks it after that TTL.
// Some libraries extend by the original TTL, whatever is requested.
async function extension(owner, step, other, key) {
  const lock = await step('acquire to extend', () => owner.acquire(key, 3 * SHORT));
  await sleep(2 * SHORT);
  const longer = await step('extend', () => owner.extend(lock, LONG));
  await sleep(2 * SHORT);
  await step('acquire by another what was extended', () => other.acquire(key, LONG));
  await step('release what was extended', () => owner.release(longer));
}

// loss lets a lock expire. It returns the next owner's lock, which must survive
// whatever the first owner does.
async function loss(owner, step, other, key) {
  const lost = await step('acquire for a short time', () => owner.acquire(key, SHORT));
  await sleep(2 * SHORT);
  if (owner.held) await step('held after the loss', () => owner.held(lost));
  if (owner.extend) await step('extend after the loss', () => owner.extend(lost, LONG));
  await step('release after the loss', () => owner.release(lost));
  const next = await step('acquire by another after the loss', () => other.acquire(key, LONG));
  if (owner.token) await step('its token is greater', () => other.token(next) > owner.token(lost));
  await step('release by who lost it', () => owner.release(lost));
  await step('acquire by who lost it', () => owner.acquire(key, LONG));
  return next;
}

// waiting checks that a wait ends with the holder's release, not with the TTL.
async function waiting(owner, step, other, key, lock) {
  const wanted = owner.wait(key, LONG);
  wanted.catch(() => {}); // reported below
  await sleep(SHORT);
  await step('release while one waits', () => other.release(lock));
  const late = sleep(LONG / 2, 'still waiting');
  const got = await step('acquire by who waited', () => Promise.race([wanted, late]));
  await step('release by who waited', () => owner.release(got));
}

// several checks that a multi-key acquire fails while one key is held, and leaves none taken.
async function several(owner, step, other, keys) {
  const second = await step('acquire the second by another', () => other.acquire(keys[1], LONG));
  await step('acquire both', () => owner.several(keys, LONG));
  const first = await step('acquire the first by another', () => other.acquire(keys[0], LONG));
  await step('release the first', () => other.release(first));
  await step('release the second', () => other.release(second));
  const both = await step('acquire both', () => owner.several(keys, LONG));
  await step('acquire the first by another', () => other.acquire(keys[0], LONG));
  await step('release both', () => owner.release(both));
  await step('acquire the second by another', () => other.acquire(keys[1], LONG));
}

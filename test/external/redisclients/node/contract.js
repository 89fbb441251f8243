// Shared code for the programs in this directory. See ../doc_test.go for their
// arguments and output.
//
// A program passes run a connect function, and a function that creates a lock
// owner from a connection. An owner has these methods:
//
//     acquire(key, ttl)    one attempt: the lock, or false, null or an error
//     release(lock)
//     several(keys, ttl)   all of them or none
//     wait(key, ttl)       the library's own way to wait for a lock
//     extend(lock, ttl)
//     held(lock)
//     token(lock)          the fencing token
//     refusal(error)       whether an acquire error only means "held"
//     answers(step, other, key)    replaces the default mutex steps
//
// All but the first two are optional.
'use strict';

const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const mutexAnswers = require('./answers');

const COUNT_TTL = 5_000; // milliseconds, for locks that cannot be released
const ACQUIRE_TTL = 300_000;

// errors are those that the library returned or emitted.
const errors = { count: 0, texts: new Set() };

function report(error) {
  errors.count++;
  errors.texts.add(described(error));
}

// described returns only the first line of an error.
const described = (error) => `${error.constructor.name}: ${error.message.split('\n')[0]}`;

async function run(connect, ownerOf) {
  const [host, port, command, key, ...rest] = process.argv.slice(2);
  const open = async () => ownerOf(await connect(host, Number(port)), report);
  await { answers, count, acquire }[command](open, key, ...rest);
  for (const text of [...errors.texts].slice(0, 5)) console.error(text);
  process.exit(0); // some libraries keep connections that the caller cannot close
}

async function answers(open, key) {
  const owner = await open();
  const other = await open();
  const step = async (what, call) => {
    try {
      const value = await call();
      console.log(`${what}: ${shown(value)}`);
      return value;
    } catch (error) {
      console.log(`${what}: ${described(error)}`);
    }
  };
  await (owner.answers ?? mutexAnswers).call(owner, step, other, key);
  // Some libraries report every failure as "refused", and emit the cause as an event.
  for (const text of errors.texts) console.log(`event: ${text}`);
}

// shown returns the class name for values without a deterministic string form.
function shown(value) {
  if (typeof value === 'function') return 'function';
  if (Array.isArray(value)) return value.map(shown).join(', ');
  return value && typeof value === 'object' ? value.constructor.name : String(value);
}

async function count(open, key, file, times) {
  const owner = await open();
  for (let done = 0; done < Number(times); ) {
    const lock = await attempt(owner, () => (owner.wait ?? owner.acquire).call(owner, key, COUNT_TTL));
    if (lock) {
      await increment(file);
      done++;
      // An unreleased lock would block all clients until it expires, so try twice.
      (await released(owner, lock)) || (await released(owner, lock));
    }
    await sleep((lock ? 10 : 100) * Math.random()); // lets other processes take a turn
  }
  console.log(`done=${times} errors=${errors.count}`);
}

// increment sleeps between read and write, so that a second holder would be noticed.
async function increment(file) {
  const number = Number(fs.readFileSync(file, 'utf8'));
  await sleep(1);
  fs.writeFileSync(file, String(number + 1));
}

async function acquire(open, key, file) {
  const owner = await open();
  const tally = { acquired: 0, refused: 0, errors: 0 };
  for (let i = 0; fs.existsSync(file); i++) {
    const before = errors.count;
    const lock = await attempt(owner, () => owner.acquire(`${key}-${i}`, ACQUIRE_TTL));
    if (lock) {
      tally.acquired++;
      await released(owner, lock);
    }
    if (errors.count > before) tally.errors++;
    else if (!lock) tally.refused++;
    await sleep(10);
  }
  console.log(Object.entries(tally).map((pair) => pair.join('=')).join(' '));
}

// attempt returns the lock, or null: after an error it is never held.
async function attempt(owner, call) {
  try {
    return (await call()) || null;
  } catch (error) {
    if (!owner.refusal?.(error)) report(error);
    return null;
  }
}

async function released(owner, lock) {
  try {
    await owner.release(lock);
    return true;
  } catch (error) {
    report(error);
    return false;
  }
}

module.exports = { run };

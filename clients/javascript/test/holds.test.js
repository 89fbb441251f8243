import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { now } from '../src/clock.js';
import { Holds } from '../src/holds.js';
import { VirtualTime } from './script.js';
import test from './timed.js';

// Requests take up to 3 s to be applied, and their responses overtake each other.
// fault:javascript-deadline-moves-back
test('samples never lower a deadline', t => {
  const clock = new VirtualTime(t);
  for (let round = 0; round < 100; round++) {
    const began = now();
    const ends = [randomInt(5000, 8000), randomInt(8000, 15_000), Infinity];
    const holds = new Holds(10_000, () => {});
    holds.credit(began, 0);
    const promised = new Map();
    for (const end of ends) {
      const hold = holds.add({ locks: [] }, { grant: String(end), until_ms: end });
      hold.isDelivered = true;
      promised.set(hold, holds.lease.deadline(end));
    }

    clock.time += 4000;
    const samples = [];
    for (let step = 0; step < 8; step++) {
      const sent = 100 * step + randomInt(300);
      const at = sent + randomInt(3000);
      samples.push({ sent, at });
      holds.credit(began + sent, at);
      for (const [hold, deadline] of promised) {
        promised.set(hold, Math.max(deadline, holds.lease.deadline(hold.until)));
      }
    }

    for (const [hold, deadline] of promised) {
      clock.time += Math.floor(deadline - now()) - 1;
      assert.equal(holds.check(hold), undefined, JSON.stringify({ lost: hold.id, ends, samples }));
    }
  }
});

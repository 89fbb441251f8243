import assert from 'node:assert/strict';
import { Zone } from '../src/zone.js';
import test from './timed.js';

const [WINTER, SUMMER] = [Date.UTC(2024, 0, 1), Date.UTC(2024, 6, 1)];

function describe(zone) {
  return [zone.name, zone.offsetAt(WINTER), zone.offsetAt(SUMMER)];
}

test("a zone has Intl's name and offsets", () => {
  for (const [given, ...expected] of [
    ['utc', 'UTC', 0, 0],
    ['europe/berlin', 'Europe/Berlin', 3600, 7200],
    ['America/St_Johns', 'America/St_Johns', -12_600, -9000],
    ['Australia/Lord_Howe', 'Australia/Lord_Howe', 39_600, 37_800],
  ]) {
    assert.deepEqual(describe(new Zone(given)), expected);
    process.env.TZ = expected[0];
    assert.deepEqual(describe(new Zone()), expected);
  }
});

test('a zone that Intl does not know is left to the node', () => {
  assert.deepEqual(describe(new Zone('Mars/Base')), ['Mars/Base', undefined, undefined]);
});

test("the process's zone is never guessed", () => {
  for (const setting of ['UTC+3', 'GMT+3']) {
    process.env.TZ = setting;
    assert.deepEqual(describe(new Zone()), [undefined, undefined, undefined]);
  }
});

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { localZone } from '../src/zone.js';
import test from './timed.js';

test("a zone keeps the system's name, which Intl would replace", () => {
  for (const zone of ['UTC', 'Europe/Berlin', 'Asia/Kolkata', 'Europe/Kyiv', 'US/Eastern']) {
    process.env.TZ = zone;
    assert.equal(localZone(), zone);
  }
});

test('an offset is not a zone', () => {
  for (const setting of ['UTC+3', 'GMT+3']) {
    process.env.TZ = setting;
    assert.throws(localZone, /set tz/);
  }
});

test('a link to another zone than the one in use is ignored', t => {
  delete process.env.TZ;
  t.mock.method(fs, 'readlinkSync', () => '/usr/share/zoneinfo/Pacific/Marquesas');
  assert.equal(localZone(), new Intl.DateTimeFormat().resolvedOptions().timeZone);
});

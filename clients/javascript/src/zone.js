// The name of the host's time zone, in which schedulers evaluate an expression by default.
'use strict';

const { InvalidError } = require('./errors.js');
const { fs } = require('./runtime.js');

const WEEK = 7 * 86_400_000;
const WEEKS_PER_YEAR = 53;
const IANA_NAME = /^[A-Z][\w/+-]*$/;

/**
 * Returns the IANA name of the zone that `Date` uses. The system's own name comes first: Intl calls
 * Asia/Kolkata "Asia/Calcutta", which would conflict with ticks from cron or another language.
 * @returns {string}
 */
function localZone() {
  const zone = [systemZone(), new Intl.DateTimeFormat().resolvedOptions().timeZone].find(isLocal);
  if (!zone) {
    throw new InvalidError("cannot name this host's time zone: set tz, such as 'Europe/Berlin'");
  }
  return zone;
}

function systemZone() {
  try {
    const setting = process.env.TZ ?? fs.readlinkSync('/etc/localtime');
    return setting.replace(/^.*zoneinfo\/(posix\/)?|^:/, '');
  } catch {
    return ''; // there is no such link, or no permission to read it
  }
}

/**
 * Reports whether a zone agrees with `Date` throughout the coming year. A container that mounts
 * its host's /etc/localtime still has the image's link.
 * @param {string} [timeZone]
 */
function isLocal(timeZone = '') {
  let format;
  try {
    format = new Intl.DateTimeFormat('en-GB', { timeZone, timeStyle: 'short' });
  } catch {
    return false; // Intl does not know it
  }
  const dates = Array.from({ length: WEEKS_PER_YEAR }, (_, i) => new Date(Date.now() + i * WEEK));
  return (
    IANA_NAME.test(timeZone) &&
    dates.every(date => date.toTimeString().startsWith(format.format(date)))
  );
}

module.exports = { localZone };

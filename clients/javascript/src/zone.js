// Time zones, as the schedulers of this process see them: through Intl.
'use strict';

const WEEK = 7 * 86_400_000;
const WEEKS_PER_YEAR = 53;
const OFFSET = /GMT(?:([+-])(\d+):(\d+)(?::(\d+))?)?$/;

/** A schedule's time zone. The node rejects one that it cannot use, and records why. */
class Zone {
  /**
   * Undefined if the host's zone has no name.
   * @readonly
   * @type {string | undefined}
   */
  name;

  #format;

  /** @param {string} [name] In any spelling that Intl accepts. The default is the zone of `Date`. */
  constructor(name) {
    this.#format = formatOf(name);
    this.name = this.#format?.resolvedOptions().timeZone ?? name;
    if (name === undefined && !this.#isLocal()) {
      this.#format = undefined;
      this.name = undefined;
    }
  }

  /**
   * Returns the seconds east of UTC, or undefined if Intl does not know the zone.
   * @param {number} time A Unix time in milliseconds.
   * @returns {number | undefined}
   */
  offsetAt(time) {
    const match = OFFSET.exec(this.#format?.format(time) ?? '');
    if (!match) {
      return undefined;
    }
    const [hours, minutes, seconds] = match.slice(2).map(digits => Number(digits ?? 0));
    return (match[1] === '-' ? -1 : 1) * (3600 * hours + 60 * minutes + seconds);
  }

  /** Reports whether the name agrees with `Date` for a year. Intl misreads a TZ such as GMT+3. */
  #isLocal() {
    const named = new Zone(this.name ?? '');
    const times = Array.from({ length: WEEKS_PER_YEAR }, (_, i) => Date.now() + i * WEEK);
    return times.every(time => named.offsetAt(time) === -60 * new Date(time).getTimezoneOffset());
  }
}

/** @param {string | undefined} timeZone */
function formatOf(timeZone) {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    return undefined; // Intl does not know it
  }
}

module.exports = { Zone };

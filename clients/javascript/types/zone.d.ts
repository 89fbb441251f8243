/**
 * Returns the IANA name of the zone that `Date` uses. The system's own name comes first: Intl calls
 * Asia/Kolkata "Asia/Calcutta", which would conflict with ticks from cron or another language.
 * @returns {string}
 */
export function localZone(): string;

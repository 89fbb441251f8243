/** A schedule's time zone. The node rejects one that it cannot use, and records why. */
export class Zone {
    /** @param {string} [name] In any spelling that Intl accepts. The default is the zone of `Date`. */
    constructor(name?: string);
    /**
     * Undefined if the host's zone has no name.
     * @readonly
     * @type {string | undefined}
     */
    readonly name: string | undefined;
    /**
     * Returns the seconds east of UTC, or undefined if Intl does not know the zone.
     * @param {number} time A Unix time in milliseconds.
     * @returns {number | undefined}
     */
    offsetAt(time: number): number | undefined;
    #private;
}

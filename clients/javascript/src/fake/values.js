'use strict';

/** @import { StoreCommand, StoredValue } from '../protocol.js' */

/** The values that holders have stored in the fake. They outlive the grants. */
class Values {
  /** @type {Map<string, { bytes: Buffer, token: string, storedAt: number }>} */
  #byName = new Map();

  /**
   * @param {StoreCommand} command
   * @param {string} token
   */
  store({ name, value = '', value_base64: base64 }, token) {
    const bytes = base64 ? Buffer.from(base64, 'base64') : Buffer.from(value);
    if (bytes.length === 0) {
      this.#byName.delete(name);
    } else {
      this.#byName.set(name, { bytes, token, storedAt: Date.now() });
    }
  }

  /**
   * @param {string} name
   * @returns {StoredValue | undefined}
   */
  load(name) {
    const stored = this.#byName.get(name);
    if (!stored) {
      return undefined;
    }
    const { bytes, token, storedAt } = stored;
    const text = bytes.toString();
    const isUtf8 = bytes.equals(Buffer.from(text));
    const content = isUtf8 ? { value: text } : { value_base64: bytes.toString('base64') };
    return { ...content, token, age_ms: Math.max(Date.now() - storedAt, 0) };
  }
}

module.exports = { Values };

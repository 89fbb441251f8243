// Checks of arguments that JSON would distort, or that a node could not parse. Each throws
// InvalidError, or returns the value to use.
'use strict';

const { InvalidError } = require('./errors.js');
const { MARGIN_MIN } = require('./lease.js');
const { LIMITS } = require('./protocol.js');

const LONE_SURROGATE = /\p{Surrogate}/u;
const GENERATOR = /^\[object (Async)?Generator\]$/;

/**
 * Rejects a fraction, because a limit that is rounded up would admit a holder too many.
 * @param {string} what
 * @param {unknown} value
 * @param {number} max
 */
function validateCount(what, value, max) {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < 1 || value > max) {
    throw new InvalidError(`${what} must be a whole number from 1 to ${max}`);
  }
  return value;
}

/**
 * Returns the milliseconds, rounded up.
 * @param {string} what
 * @param {unknown} value
 * @param {number} min
 * @param {number} [max]
 */
function validateDuration(what, value, min, max = Infinity) {
  if (typeof value !== 'number' || !(value >= min && value <= max)) {
    throw new InvalidError(`${what}, in milliseconds, must be a number from ${min} to ${max}`);
  }
  return Math.ceil(value);
}

/**
 * @param {string} what
 * @param {unknown} value
 * @param {number} sizeMax In bytes.
 */
function validateText(what, value, sizeMax) {
  if (!isUnicode(value) || !value || value.includes('\0') || Buffer.byteLength(value) > sizeMax) {
    throw new InvalidError(`${what} must be 1 to ${sizeMax} bytes of valid Unicode, without NUL`);
  }
  return value;
}

/**
 * Rejects unknown options, because a misspelled one would silently have no effect. So would an
 * AbortSignal, a Map or a promise in their place, which has no keys.
 * @template {object} Options
 * @param {Options} options
 * @param {readonly string[]} known
 */
function validateOptions(options, known) {
  const isObject = Object.prototype.toString.call(options) === '[object Object]';
  if (!isObject || !Object.keys(options).every(key => known.includes(key))) {
    throw new InvalidError(`the options are { ${known.join(', ')} }`);
  }
  return options;
}

/**
 * Rejects a max hold within the safety margin, whose grant would never be valid.
 * @param {unknown} maxHold
 */
function validateMaxHold(maxHold) {
  return validateDuration('maxHold', maxHold, MARGIN_MIN + 1, LIMITS.hold);
}

/**
 * Returns a value to store, as the fields of the request.
 * @param {unknown} value
 * @returns {{ value: string } | { value_base64: string }}
 */
function validateValue(value) {
  if (isUnicode(value) && Buffer.byteLength(value) <= LIMITS.valueSize) {
    return { value };
  }
  // `instanceof Uint8Array` is false for a Buffer in Jest's sandbox.
  if (ArrayBuffer.isView(value) && value.byteLength <= LIMITS.valueSize) {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    return { value_base64: bytes.toString('base64') };
  }
  throw new InvalidError(
    `a value must be a Unicode string or a Uint8Array of at most ${LIMITS.valueSize} bytes`,
  );
}

/** @param {AbortSignal | undefined} signal */
function validateSignal(signal) {
  if (signal && typeof signal.aborted !== 'boolean') {
    throw new InvalidError('signal must be an AbortSignal');
  }
  return signal;
}

/**
 * @template Value
 * @param {Value} value What a function has returned under a lock.
 */
function validateWorkResult(value) {
  if (GENERATOR.test(Object.prototype.toString.call(value))) {
    throw new InvalidError('a generator would run after the release: acquire the lock inside it');
  }
  return value;
}

/**
 * @param {unknown} value
 * @returns {value is string}
 */
function isUnicode(value) {
  return typeof value === 'string' && !LONE_SURROGATE.test(value);
}

module.exports = {
  validateCount,
  validateDuration,
  validateMaxHold,
  validateOptions,
  validateSignal,
  validateText,
  validateValue,
  validateWorkResult,
};

// Checks of results, and of arguments that JSON would distort or that a node could not parse.
import * as errors from './errors.js';

/** Returns the error for a failed result: a response, or a local failure of the same shape. */
export const errorOf = ({ status, error }) =>
  new (Object.values(errors).find(kind => kind.codes?.includes(status)) ?? errors.LockdError)(error, status);
export const lost = why => ({ status: 'lost', error: `the lock was lost: ${why}` });
export const invalid = message => { throw new errors.InvalidError(message); };
export const checkNumber = (what, n, min, max = Infinity) => (typeof n === 'number' && n >= min && n <= max
  ? Math.ceil(n) : invalid(`${what} must be a number from ${min} to ${max}`));
export const checkText = (what, s, max) => (typeof s === 'string' && /^[^\0\p{Cs}]+$/u.test(s)
  && Buffer.byteLength(s) <= max ? s : invalid(`${what} must be 1 to ${max} bytes of valid Unicode, without NUL`));
export const checkOptions = (given = {}, ...known) => (given === Object(given)
  && Object.keys(given).every(key => known.includes(key)) ? given : invalid(`the options are { ${known.join(', ')} }`));

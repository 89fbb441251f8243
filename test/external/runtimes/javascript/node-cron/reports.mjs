import journal from '../journal.cjs';

export const writeReport = journal.runSlot;

/** For a background task. */
export function task({ date }) {
  return journal.runSlot(date);
}

import journal from '../journal.cjs';

export function writeReport({ date }) {
  return journal.runSlot(date);
}

export { writeReport as task }; // for a background task

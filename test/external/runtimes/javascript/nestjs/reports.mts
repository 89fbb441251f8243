import { setTimeout as sleep } from 'node:timers/promises';
import { runSlot } from '../journal.cjs';

export async function writeReport(slot: Date, signal: AbortSignal) {
  try {
    await runSlot(slot, signal);
  } catch (error) {
    await sleep(4000); // an aborted run cleans up for longer than Client.close would wait
    throw error;
  }
}

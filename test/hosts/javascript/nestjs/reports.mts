export { runSlot as writeReport } from '../journal.cjs';

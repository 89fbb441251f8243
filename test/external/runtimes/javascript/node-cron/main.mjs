// Runs the guide's application, and records its ticks and errors.
import cron from 'node-cron';
import journal from '../journal.cjs';
import './app.mjs';

cron.setLogger({ ...console, error: (message, error) => journal.tickFailed(error ?? message) });
for (const task of cron.getTasks().values()) {
  task.on('execution:started', journal.tick);
  task.on('execution:skipped', journal.tick);
}

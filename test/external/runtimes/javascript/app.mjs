// The application as an ES module. Like the others, it exits without closing its client.

import { Client } from 'lockd';
import { hold, repeat } from './journal.cjs';

const client = new Client();
const lock = client.lock(process.env.LOCK);

await repeat(() => lock.run(hold));

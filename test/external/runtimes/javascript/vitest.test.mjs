// The application as a test in Vitest.

import { Client } from 'lockd';
import { hold, repeat } from './journal.cjs';

const client = new Client();
const lock = client.lock(process.env.LOCK);

afterAll(() => client.close());
test('holds the lock', () => repeat(() => lock.run(hold)), 3_600_000);

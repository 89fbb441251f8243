// The application in TypeScript. The project has no "type", so tsc compiles it to CommonJS.

import { Client, type Grant } from 'lockd';
import { hold, repeat } from './journal.cjs';

const client = new Client();
const lock = client.lock(String(process.env.LOCK));

repeat(() => lock.run((grant: Grant) => hold(grant)));

// Runs the application in two worker threads. Each imports it, and so has its own client.

import { Worker } from 'node:worker_threads';

new Worker('./app.mjs');
new Worker('./app.mjs');

// Runs the application in three workers of a cluster.

import cluster from 'node:cluster';

if (cluster.isPrimary) {
  for (let i = 0; i < 3; i++) {
    cluster.fork();
  }
} else {
  await import('./app.mjs');
  cluster.worker.disconnect();
}

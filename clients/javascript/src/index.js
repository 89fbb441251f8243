export { Client } from './client.js';
export { LockManager } from './manager.js';
export * from './errors.js';

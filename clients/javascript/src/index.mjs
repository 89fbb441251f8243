// ES modules get the CommonJS classes, so `instanceof` works in a program that loads both.
export * from './index.js';

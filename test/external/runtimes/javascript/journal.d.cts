import type { Grant } from 'lockd';

export function hold(grant: Grant): Promise<void>;
export function repeat(step: () => Promise<void>): Promise<void>;
export function runSlot(slot: Date, signal?: AbortSignal): Promise<void>;
export function tick(): void;
export function tickFailed(error: unknown): void;

import type { Grant } from 'lockd';

export function hold(grant: Grant): Promise<void>;
export function repeat(step: () => Promise<void>): Promise<void>;

/**
 * One lock of an acquire.
 */
export type LockSpec = {
    name: string;
    /**
     * Exclusive if absent.
     */
    mode?: "shared" | "permits" | undefined;
    permits?: number | undefined;
    limit?: number | undefined;
};
export type AcquireCommand = {
    op: "acquire";
    locks: LockSpec[];
    wait_ms: number;
    salt: number;
    max_hold_ms?: number | undefined;
    min_hold_ms?: number | undefined;
    owner?: string | undefined;
    who?: string | undefined;
    why?: string | undefined;
    within?: string[] | undefined;
    job?: JobSpec | undefined;
};
/**
 * Makes an acquire a run of a job.
 */
export type JobSpec = {
    name: string;
    host: string;
    max_run_ms?: number | undefined;
    schedule?: string | undefined;
    tz?: string | undefined;
    within_ms?: number | undefined;
    days?: "either" | "both" | undefined;
    attempts?: number | undefined;
    force?: boolean | undefined;
    catch_up?: boolean | undefined;
    clock_ms?: number | undefined;
    offset_s?: number | undefined;
    caller?: string | undefined;
    work?: string | undefined;
};
export type Tick = {
    verdict: string;
    slot_ms: number;
    deadline_ms: number;
    next_ms: number;
};
export type RunEnd = {
    result: "ok" | "failed" | "not_started" | "interrupted" | "stopped";
    took_ms: number;
    code?: number | undefined;
    output?: string | undefined;
};
export type ReportCommand = {
    op: "report";
    name: string;
    token: string;
    secret: string;
    end: RunEnd;
};
export type StoreCommand = {
    op: "store";
    grant: string;
    name: string;
    value?: string | undefined;
    value_base64?: string | undefined;
};
/**
 * A request without its `id`, `mark` and `seen`.
 */
export type Command = AcquireCommand | StoreCommand | ReportCommand | {
    op: "declare";
    job: JobSpec;
} | {
    op: "abandon";
    target: number;
} | {
    op: "release";
    grant: string;
    void?: true;
    end?: RunEnd;
} | {
    op: "extend";
    grant: string;
    max_hold_ms: number;
} | {
    op: "watch";
    grant: string;
} | {
    op: "inspect";
    name: string;
} | {
    op: "renew";
} | {
    op: "close";
};
/**
 * The first line of a connection.
 */
export type OpenCommand = {
    op: "open";
    secret: string;
    ttl_ms: number;
    label: string;
    cluster?: string | undefined;
    session?: string | undefined;
    seen?: number | undefined;
    stamp?: string | undefined;
};
/**
 * How a request ended: a node's response, or a local failure of the same shape.
 */
export type Result = {
    status: string;
    /**
     * Absent in a local failure.
     */
    id?: number | undefined;
    error?: string | undefined;
    /**
     * The exception behind a local failure.
     */
    cause?: unknown;
    /**
     * An HTTP error without a node's JSON.
     */
    isFromProxy?: boolean | undefined;
    at_ms?: number | undefined;
    retry_ms?: number | undefined;
    until_ms?: number | undefined;
    grant?: string | undefined;
    tokens?: string[] | undefined;
    count?: number | undefined;
    lock?: LockState | undefined;
    tick?: Tick | undefined;
    /**
     * The session adds it to a granted acquire's result.
     */
    hold?: import("./holds.js").Hold | undefined;
};
/**
 * The result of an acquire whose status is `ok`.
 */
export type Granted = Result & {
    grant: string;
    tokens: string[];
    count: number;
};
/**
 * What `inspect` reports.
 */
export type LockState = {
    holders: {
        mode: string;
        owner?: string;
        permits?: number;
    }[];
    limit?: number | undefined;
    blocker?: object | undefined;
    stored?: StoredValue | undefined;
};
export type StoredValue = {
    value?: string | undefined;
    value_base64?: string | undefined;
    token: string;
    age_ms: number;
};
/**
 * A line from the node.
 */
export type Message = {
    seen?: number;
    stamp?: string;
} & (({
    event?: undefined;
    id: number;
} & Result) | ({
    event: "done";
    id: number;
} & Result) | ({
    event: "error";
} & Result) | {
    event: "opened";
    session: string;
    cluster?: string;
} | {
    event: "lost";
    grant: string;
    status: string;
} | {
    event: "wanted";
    grant: string;
} | {
    event: "behind";
} | {
    event: "role";
    role: string;
} | {
    event: "ended";
    status: string;
    error: string;
});
/** The node's limits. Sizes are in bytes, and times in milliseconds. */
export const LIMITS: Readonly<{
    nameSize: 512;
    labelSize: 128;
    ownerSize: 128;
    noteSize: 1024;
    clusterSize: 64;
    valueSize: 4096;
    outputSize: 4096;
    scheduleSize: 128;
    zoneSize: 64;
    attempts: 255;
    locks: 64;
    within: 64;
    permits: number;
    window: 1024;
    ttlMin: 500;
    ttlMax: 86400000;
    hold: number;
    jobInterval: number;
    skew: 120000;
}>;

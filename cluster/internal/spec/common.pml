/*
 * What all models share. docs/internals/leases.md defines the rules that they cite.
 *
 * A model is one loop of atomic steps. Each step prints "action arguments -> state", which is the
 * format of the traces that the Go tests replay.
 */

/*
 * A model lists its rules in its mtype. -DDROP=T1 checks it without T1, which must fail. T7_term
 * and T7_late are two ways to break T7.
 */
#ifndef DROP
#define DROP 0
#endif
#define keeps(rule) (rule != DROP)

#define min(a, b) ((a) < (b) -> (a) : (b))
#define max(a, b) ((a) > (b) -> (a) : (b))

/*
 * The models of a client count in units of 10 ms. They store every time relative to the present, so
 * the past is negative, and both clocks always show 0. A run of any length then has finitely many
 * states.
 */
#define TICK 250
#define SLOW 225 /* a tick on the slowest clock that is tolerated */

#define margin(span) (keeps(L3) -> max((span) / 10, 20) : 0)

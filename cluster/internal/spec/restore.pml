/*
 * The wait after a restore. A cluster can be lost and restored any number of times, from any backup.
 *
 * Claim: no other client is granted a lock while the holder's lease is valid.
 *
 * The lost cluster has stopped before the restore, and the new one awaits it. The operator names the
 * holder's TTL if it is longer than the default, and the session was opened after the backup.
 * Commands are not delayed, which would only shorten the lease: see session.pml.
 */
#include "common.pml"

mtype = { W1_backup, W1_default, W1_named, W2, W3, L3 };

#define DEFAULT_TTL (4 * TICK)
#ifndef LONG_TTL
#define LONG_TTL (6 * TICK)
#endif

/* The current cluster. */
short grace;   /* the rest of its wait */
short expires; /* the holder's session; 0 if there is none */
bool held;

/* The backup. */
bool saved;
short savedTTL, savedGrace;
bool knowsHolder; /* it was taken after the holder had opened its session */

/* The holder. */
short ttl, deadline;

#define serves (grace == 0 || !keeps(W3))

inline observe() {
	printf(" -> grace=%d held=%d lease=%d\n", grace, held, deadline)
}

inline tick(client, machine) {
	printf("tick %d %d", client, machine);
	grace = max(grace - machine, 0);
	expires = max(expires - machine, 0);
	held = held && expires > 0;
	deadline = max(deadline - client, 0);
	observe()
}

/* The holder opens a session, and acquires the lock. */
inline open(length) {
	printf("open %d", length);
	ttl = length;
	expires = ttl;
	held = true;
	deadline = ttl - margin(ttl);
	knowsHolder = false;
	observe()
}

inline renew() {
	printf("renew");
	if
	:: serves && expires > 0 -> expires = ttl; deadline = ttl - margin(ttl)
	:: else
	fi;
	observe()
}

/* Another client tries the lock, and releases it. */
inline rival() {
	printf("rival %d", serves && !held);
	observe();
	assert(!serves || held || deadline == 0)
}

inline backup() {
	printf("backup");
	saved = true;
	savedTTL = (expires > 0 -> ttl : 0);
	savedGrace = grace;
	knowsHolder = true;
	observe()
}

inline restore(named) {
	printf("restore %d", named);
	grace = (keeps(W1_default) -> DEFAULT_TTL : 0);
	grace = (keeps(W1_backup) -> max(grace, savedTTL) : grace);
	grace = (keeps(W1_named) -> max(grace, named) : grace);
	grace = (keeps(W2) -> max(grace, savedGrace) : grace);
	expires = 0;
	held = false;
	observe()
}

#define idle (grace == 0 && expires == 0 && deadline == 0)

active proctype clusters() {
	do
	:: d_step { !idle -> tick(SLOW, TICK) }
	:: d_step { !idle -> tick(TICK, TICK) }
	:: d_step { deadline > 0 -> tick(TICK, 0) }
	:: d_step { idle -> open(DEFAULT_TTL) }
	:: d_step { idle -> open(LONG_TTL) }
	:: d_step { deadline > 0 -> renew() }
	:: d_step { rival() }
	:: d_step { backup() }
	:: d_step { saved && deadline > 0 && (knowsHolder || ttl <= DEFAULT_TTL) -> restore(0) }
	:: d_step { saved && deadline > 0 && !knowsHolder && ttl > DEFAULT_TTL -> restore(ttl) }
	od
}

/*
 * A session and its grant, with or without a max hold, while the clocks drift.
 *
 * Claims:
 * 1. The state machine has the grant for as long as the client has promised its application. If the
 *    client's clock has ever stopped, that is true again once the clock has counted one TTL.
 * 2. The client does not report a loss before then.
 * 3. While the work runs, and has not seen its loss, only the end of the session or of the max hold
 *    frees the lock. The work can take any time to stop, and the grace period can have any length.
 *
 * A renewal can be applied any number of times after its first send, and any of its responses can
 * arrive, in any order. The grant can arrive at any time too, as it does after a wait.
 */
#include "common.pml"

mtype = { L1, L2, L2_best, L3, L4, L5, L6, R1, R2 };

#ifndef TTL
#define TTL (3 * TICK)
#endif
#ifndef RENEWALS
#define RENEWALS 1 /* in flight */
#endif
#ifndef STOPS
#define STOPS 1 /* ticks that the client's clock misses */
#endif
#define SHORT_HOLD (2 * TICK)
#define LONG_HOLD (TTL + 2 * TICK)

/* The state machine. */
short expires = TTL; /* the session; 0 once it has expired */
bool held, limited;  /* the grant, and whether it has a max hold */
short until;

typedef Renewal {
	bool inFlight, answered, ok;
	short sent, at
}
Renewal renewals[RENEWALS];

/* The client. */
short sent, at;    /* the sample */
short lead;        /* only L2_best: how much later an earlier sample would put a deadline */
bool granted;      /* the grant is on its way */
bool holds;        /* it is valid */
bool working;      /* the application has started under it, and has not released it */
bool seen;         /* a check by the application has reported the loss */
short deadline;    /* of the grant */
short promised;    /* the latest deadline that the application has seen */

byte stops;
short doubt; /* the local time until which a stopped clock can have an effect */
byte i;      /* scratch */

#define holdSpan (keeps(L2) -> min(until - at, TTL) : until - at)
#define sessionDeadline (sent + lead + TTL - margin(TTL))
#define holdDeadline (limited && keeps(L4) -> sent + lead + holdSpan - margin(min(holdSpan, TTL)) : sessionDeadline)

inline release() {
	held = false;
	expires = (expires > 0 -> TTL : 0)
}

/* After each step, the client checks the grant. A grant that expires before its delivery has no work. */
inline observe() {
	if
	:: holds ->
		deadline = (keeps(L6) -> max(deadline, holdDeadline) : holdDeadline);
		promised = max(promised, min(deadline, sessionDeadline));
		holds = min(deadline, sessionDeadline) > 0;
		working = working || holds;
		if
		:: !holds && !(working && keeps(R1)) -> release()
		:: else
		fi
	:: else
	fi;
	if
	:: !holds && !granted ->
		deadline = 0;
		limited = limited && working;
		until = (limited -> max(until, 0) : 0)
	:: else
	fi;
	printf(" -> open=%d held=%d lease=%d grant=%d\n", expires > 0, held, max(sessionDeadline, 0), promised);
	i = 0;
	assert(held || promised == 0 || doubt > 0);
	assert(holds || promised == 0);
	assert(held || !working || seen || expires == 0 || limited && until <= 0)
}

inline forget(r) {
	r.inFlight = false;
	r.answered = false;
	r.ok = false;
	r.sent = 0;
	r.at = 0
}

/* The client's clock advances by client, and machine time by machine. Then the leader expires what is due. */
inline tick(client, machine) {
	printf("tick %d %d", client, machine);
	expires = max(expires - machine, 0);
	until = (limited -> until - machine : 0);
	held = held && expires > 0 && (!limited || until > 0);
	granted = granted && until > -TTL;
	sent = max(sent - client, -TTL);
	at = (sent > -TTL -> at - machine : 0);
	deadline = max(deadline - client, 0);
	promised = max(promised - client, 0);
	doubt = (client == 0 -> TTL : max(doubt - client, 0));
	for (i : 0 .. RENEWALS - 1) {
		renewals[i].sent = renewals[i].sent - client;
		renewals[i].at = (renewals[i].answered -> renewals[i].at - machine : 0);
		if
		:: !renewals[i].inFlight || renewals[i].sent <= -TTL -> forget(renewals[i])
		:: else
		fi
	}
	observe()
}

inline grant(hold) {
	printf("grant %d", hold);
	expires = TTL;
	held = true;
	granted = true;
	limited = hold > 0;
	until = hold;
	observe()
}

inline deliver() {
	printf("deliver");
	granted = false;
	holds = true;
	observe()
}

inline look() {
	printf("look");
	seen = true;
	observe()
}

/* The grace period ends. */
inline overstay() {
	printf("overstay");
	release();
	observe()
}

inline stop() {
	printf("stop");
	working = false;
	seen = false;
	release();
	observe()
}

inline send(k) {
	printf("send %d", k);
	renewals[k].inFlight = true;
	observe()
}

inline retry(k) {
	printf("retry %d", k);
	renewals[k].sent = 0;
	observe()
}

/* A duplicate renews the session again. Its response, or an earlier one, is the one that will arrive. */
inline apply(k, overtakes) {
	printf("apply %d %d", k, overtakes);
	expires = (expires > 0 -> TTL : 0);
	if
	:: overtakes -> renewals[k].answered = true; renewals[k].ok = expires > 0; renewals[k].at = 0
	:: else
	fi;
	observe()
}

inline credit(r) {
	if
	:: r.sent > sent || r.sent == sent && r.at < at ->
		lead = (keeps(L2_best) -> 0 : max(sent + lead - at - (r.sent - r.at), 0));
		sent = r.sent;
		at = r.at
	:: else
	fi
}

inline respond(k) {
	printf("respond %d", k);
	if
	:: renewals[k].ok || !keeps(L5) -> credit(renewals[k])
	:: else
	fi;
	forget(renewals[k]);
	observe()
}

#define idle (expires > 0 && !held && !granted && !working)

#define STEPS_OF(k) \
	:: d_step { !renewals[k].inFlight && (expires > 0 || holds) -> send(k) } \
	:: d_step { renewals[k].inFlight && !keeps(L1) -> retry(k) } \
	:: d_step { renewals[k].inFlight && (!renewals[k].answered || renewals[k].at < 0) -> apply(k, 1) } \
	:: d_step { renewals[k].answered && expires > 0 && expires < TTL -> apply(k, 0) } \
	:: d_step { renewals[k].answered -> respond(k) }

active proctype session() {
	do
	:: d_step { expires > 0 || holds -> tick(SLOW, TICK) }
	:: d_step { expires > 0 || holds -> tick(TICK, TICK) }
	:: d_step { sent > -TTL -> tick(TICK, 0) }
	:: d_step { stops < STOPS -> stops++; tick(0, TICK) }
	:: d_step { idle -> grant(0) }
	:: d_step { idle -> grant(SHORT_HOLD) }
	:: d_step { idle -> grant(LONG_HOLD) }
	:: d_step { granted -> deliver() }
	:: d_step { working && !holds && !seen -> look() }
	:: d_step { working && !holds && held && (seen || !keeps(R2)) -> overstay() }
	:: d_step { working && !holds -> stop() }
	STEPS_OF(0)
#if RENEWALS > 1
	STEPS_OF(1)
#endif
#if RENEWALS > 2
	STEPS_OF(2)
#endif
	od
}

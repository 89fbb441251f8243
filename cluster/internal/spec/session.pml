/*
 * A session and its grant, with or without a max hold, while the clocks drift. When the session's
 * local lease runs out, the grant is interrupted, and a renewal can revive it.
 *
 * Claims:
 * 1. The state machine has the grant for as long as the client has promised its application, even
 *    after a revival, unless an operator revokes it. If the client's clock has ever stopped, that
 *    is true again once the clock has counted one TTL. So no grant is revived after the end of its
 *    max hold or of its session.
 * 2. The client reports no loss before then, except for an event, or to tell a leader to stop.
 * 3. While the work runs, only the service frees the lock, unless the work is a leader that was
 *    told to stop. The work can take any time to stop, and the grace period can have any length.
 * 4. No grant is revived after a revoke or a wind-down, however late its event is. The exception is
 *    one that came after the interruption, after the service had applied every renewal that the
 *    client has a response to, and less than one lease ago.
 *
 * A renewal can be applied any number of times after its first send, and any of its responses can
 * arrive, in any order. The grant can arrive at any time too, as it does after a wait.
 *
 * The model can delay or omit any revival. That covers the wait for the events of other grants, and
 * the grants that a client never revives, such as a job's.
 */
#include "common.pml"

mtype = { L1, L2, L2_best, L3, L4, L5, L6, R1, R2, R2_revived, C2_events, C2_highest, C2_early, C2_stale, C2_any, C2_ended };

#ifndef TTL
#define TTL (3 * TICK)
#endif
#ifndef RENEWALS
#define RENEWALS 1 /* in flight */
#endif
#ifndef STOPS
#define STOPS 1 /* ticks that the client's clock misses */
#endif
#ifndef PATIENT
#define PATIENT 0 /* for random walks, in which a grant otherwise hardly ever lasts until a revival */
#endif
#define SHORT_HOLD (2 * TICK)
#define LONG_HOLD (TTL + 2 * TICK)

/* The state machine. */
short expires = TTL; /* the session; 0 once it has expired */
bool held, limited;  /* the grant, and whether it has a max hold */
short until;
bool revoked;
bool unheard; /* the event of a revoke or a wind-down is on its way */

typedef Renewal {
	bool inFlight, answered, ok;
	bool early;     /* it was sent before the interruption */
	bool lastEvent; /* its response names the event that is on its way */
	short sent, at
}
Renewal renewals[RENEWALS];

/* The client. */
short sent, at;    /* the sample */
short lead;        /* only L2_best: how much later an earlier sample would put a deadline */
bool granted;      /* the grant is on its way */
bool holds;        /* it is valid */
bool working;      /* the application has started under it, and has not released it */
bool interrupted;  /* it is lost, but can be revived */
bool told;         /* it is the term of a leader that was told to stop */
short proof;       /* the local time until which a renewal can revive it */
bool lastEvent;    /* a renewal has named an event that the client has not applied */
short deadline;    /* of the grant */
short promised;    /* the latest deadline that the application has seen */

/* For claim 4. */
bool doomed;  /* by a revoke or a wind-down */
short excuse; /* the local time until which the exception applies */

byte stops;
short doubt; /* the local time until which a stopped clock can have an effect */
byte i;      /* scratch */

#define holdSpan (keeps(L2) -> min(until - at, TTL) : until - at)
#define sessionDeadline (sent + lead + TTL - margin(TTL))
#define holdDeadline (limited && keeps(L4) -> sent + lead + holdSpan - margin(min(holdSpan, TTL)) : sessionDeadline)
#define proved (proof > 0 && !(lastEvent && keeps(C2_events)))
#define revives (interrupted && proved && min(holdDeadline, sessionDeadline) > 0)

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
		for (i : 0 .. RENEWALS - 1) {
			renewals[i].early = interrupted && renewals[i].inFlight
		}
		if
		:: !holds && !(working && keeps(R1)) -> release()
		:: else
		fi
	:: else
	fi;
	deadline = (holds -> deadline : 0);
	proof = (interrupted -> proof : 0);
	excuse = (interrupted -> excuse : 0);
	if
	:: !holds && !granted && !interrupted ->
		limited = limited && working;
		until = (limited -> max(until, 0) : 0);
		doomed = false;
		unheard = false;
		lastEvent = false;
		for (i : 0 .. RENEWALS - 1) {
			renewals[i].early = false;
			renewals[i].lastEvent = false
		}
	:: else
	fi;
	printf(" -> open=%d held=%d lease=%d grant=%d", expires > 0, held, max(sessionDeadline, 0), promised);
	if
	:: revives -> printf(" revives\n")
	:: else -> printf("\n")
	fi;
	i = 0;
	assert(held || promised == 0 || doubt > 0 || revoked);
	assert(holds || promised == 0);
	assert(held || !working || told || revoked || expires == 0 || limited && until <= 0);
	assert(!(revives && doomed && excuse == 0))
}

inline forget(r) {
	r.inFlight = false;
	r.answered = false;
	r.ok = false;
	r.early = false;
	r.lastEvent = false;
	r.sent = 0;
	r.at = 0
}

/* The client's clock advances by client, and machine time by machine. Then the leader expires what is due. */
inline tick(client, machine) {
	printf("tick %d %d", client, machine);
	/* A max hold that ends before the session's lease ends the grant for good. */
	interrupted = interrupted || holds && sessionDeadline <= client && holdDeadline >= sessionDeadline;
	expires = max(expires - machine, 0);
	until = (limited -> until - machine : 0);
	held = held && expires > 0 && (!limited || until > 0);
	granted = granted && until > -TTL;
	interrupted = interrupted && until > -TTL;
	proof = (keeps(C2_stale) -> max(proof - client, 0) : proof);
	excuse = max(excuse - client, 0);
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

inline revive() {
	printf("revive");
	interrupted = false;
	holds = true;
	observe()
}

inline doom() {
	doomed = true;
	unheard = true;
	excuse = TTL - margin(TTL);
	observe()
}

inline revoke() {
	printf("revoke");
	held = false;
	revoked = true;
	doom()
}

/* The service keeps the grant, and only asks for its release. */
inline windDown() {
	printf("winddown");
	doom()
}

/* The client reports a loss, whatever it has promised. */
inline lose(isFinal) {
	interrupted = !(isFinal);
	holds = false;
	promised = 0;
	observe()
}

inline hear() {
	printf("hear");
	unheard = false;
	lastEvent = false;
	excuse = 0;
	for (i : 0 .. RENEWALS - 1) {
		renewals[i].lastEvent = false
	}
	lose(keeps(C2_ended) || !interrupted)
}

/* A leader can be told to stop after a revival too. */
inline tell() {
	printf("tell");
	told = true;
	lose(keeps(R2_revived) || !interrupted)
}

/* The grace period ends. */
inline resign() {
	printf("resign");
	release();
	observe()
}

inline stop() {
	printf("stop");
	working = false;
	interrupted = false;
	told = false;
	revoked = false;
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
	renewals[k].early = false;
	observe()
}

/* A duplicate renews the session again. Its response, or an earlier one, is the one that will arrive. */
inline apply(k, overtakes) {
	printf("apply %d %d", k, overtakes);
	expires = (expires > 0 -> TTL : 0);
	if
	:: overtakes ->
		renewals[k].answered = true;
		renewals[k].ok = expires > 0;
		renewals[k].at = 0;
		renewals[k].lastEvent = unheard && expires > 0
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

inline prove(r, namesEvent) {
	lastEvent = r.lastEvent && namesEvent || lastEvent && keeps(C2_highest);
	excuse = (r.lastEvent -> 0 : excuse);
	if
	:: !r.early || !keeps(C2_early) -> proof = max(proof, max(r.sent + TTL - margin(TTL), !keeps(C2_stale)))
	:: else
	fi
}

/* Unless isRenewal, it stands for any other command, whose response says nothing about events. */
inline respond(k, isRenewal) {
	printf("respond %d %d", k, isRenewal);
	if
	:: renewals[k].ok || !keeps(L5) -> credit(renewals[k])
	:: else
	fi;
	if
	:: renewals[k].ok && (isRenewal || !keeps(C2_any)) -> prove(renewals[k], isRenewal)
	:: else
	fi;
	forget(renewals[k]);
	observe()
}

#define idle (expires > 0 && !held && !granted && !working)
#define alive (holds || interrupted)
/* Claim 4 uses only the client's clock, so a stop would just multiply its states. */
#define canDoom (alive && held && !doomed && stops == 0 && (!PATIENT || interrupted && proof > 0))
#define machineRuns ((expires > 0 || alive) && (!PATIENT || expires > TICK))

#define isNewResponse(r) (!r.answered || r.at < 0 || r.ok && unheard && !r.lastEvent)

#define STEPS_OF(k) \
	:: d_step { !renewals[k].inFlight && (expires > 0 || alive) -> send(k) } \
	:: d_step { renewals[k].inFlight && !keeps(L1) -> retry(k) } \
	:: d_step { renewals[k].inFlight && isNewResponse(renewals[k]) -> apply(k, 1) } \
	:: d_step { renewals[k].answered && expires > 0 && expires < TTL -> apply(k, 0) } \
	:: d_step { renewals[k].answered -> respond(k, 1) } \
	:: d_step { renewals[k].ok && alive -> respond(k, 0) }

active proctype session() {
	do
	:: d_step { machineRuns -> tick(SLOW, TICK) }
	:: d_step { machineRuns -> tick(TICK, TICK) }
	:: d_step { sent > -TTL -> tick(TICK, 0) }
	:: d_step { stops < STOPS && !doomed -> stops++; tick(0, TICK) }
	:: d_step { idle -> grant(0) }
	:: d_step { idle -> grant(SHORT_HOLD) }
	:: d_step { idle -> grant(LONG_HOLD) }
	:: d_step { granted -> deliver() }
	:: d_step { revives -> revive() }
	:: d_step { canDoom -> revoke() }
	:: d_step { canDoom -> windDown() }
	:: d_step { unheard -> hear() }
	:: d_step { alive && !told && !PATIENT -> tell() }
	:: d_step { working && held && (told || !holds && !keeps(R2)) -> resign() }
	:: d_step { working && !holds && !(PATIENT && interrupted) -> stop() }
	STEPS_OF(0)
#if RENEWALS > 1
	STEPS_OF(1)
#endif
#if RENEWALS > 2
	STEPS_OF(2)
#endif
	od
}

/*
 * The recall of cached grants, in a session that never expires.
 *
 * Claim: the state machine has each cached grant for as long as the client uses it.
 *
 * Grants, events and responses arrive late, in any order, or never. The client's two grants are
 * always in use, so it answers a recall by asking to keep the grant.
 */
#include "common.pml"

mtype = { C1, C2, C3, C4, L2, L3 };

#ifndef RENEWALS
#define RENEWALS 1 /* in flight */
#endif
#define TIMEOUT (2 * TICK) /* api.RecallTimeout */

/* What the state machine has made of a grant. */
#define CACHED 1
#define RECALLED 2
#define KEPT 3
#define LOST 4
/* What the client has made of it. */
#define AWAITED 0
#define USED 1
#define DONE 2 /* it has ended, or is an ordinary grant */

typedef Grant {
	byte service, client;
	short granted, recalled; /* machine times */
	byte recallID, lossID;   /* of its events */
	bool unanswered
}
Grant grants[2];
byte lastEvent;

typedef Renewal {
	bool inFlight, answered;
	short sent, at;
	byte last
}
Renewal renewals[RENEWALS];

/* The client. */
short sent, at; /* the sample */
short basis, heard, heardNext, deadline;
byte awaited;
byte arrived; /* a bit for each event */
byte seen;    /* all events up to this one have arrived */
byte i;       /* scratch */

#define has(event) (event > 0 && arrived >> event & 1)
#define uses(g) (grants[g].client == USED)
#define reaches(u) (sent + (keeps(L2) -> min((u) - at, TIMEOUT) : (u) - at))
#define cacheDeadline (reaches((keeps(C1) -> basis : 0) + TIMEOUT) - margin(TIMEOUT))
/* Nothing depends on how long before the timeout a time was. */
#define before(t, d) max(t - d, -TIMEOUT)

inline finish(g) {
	g.client = DONE;
	g.unanswered = false
}

inline observe() {
	deadline = (uses(0) || uses(1) -> max(deadline, cacheDeadline) : 0);
	for (i : 0 .. 1) {
		if
		:: uses(i) && deadline <= 0 -> finish(grants[i])
		:: else
		fi
	}
	printf(" -> held=%d,%d uses=%d,%d lease=%d\n",
		grants[0].service % LOST > 0, grants[1].service % LOST > 0, uses(0), uses(1), deadline);
	i = 0;
	assert(!(uses(0) && grants[0].service == LOST || uses(1) && grants[1].service == LOST))
}

inline tick(own, machine) {
	printf("tick %d %d", own, machine);
	for (i : 0 .. 1) {
		grants[i].granted = (grants[i].service > 0 && grants[i].client == AWAITED -> before(grants[i].granted, machine) : 0);
		grants[i].recalled = (grants[i].recallID > 0 -> before(grants[i].recalled, machine) : 0);
		if
		:: grants[i].service == RECALLED && grants[i].recalled == -TIMEOUT ->
			grants[i].service = LOST;
			lastEvent++;
			grants[i].lossID = lastEvent
		:: else
		fi
	}
	for (i : 0 .. RENEWALS - 1) {
		renewals[i].sent = (renewals[i].inFlight -> before(renewals[i].sent, own) : 0);
		renewals[i].at = (renewals[i].answered -> before(renewals[i].at, machine) : 0)
	}
	sent = before(sent, own);
	at = before(at, machine);
	basis = before(basis, machine);
	heard = before(heard, machine);
	heardNext = (awaited > 0 -> before(heardNext, machine) : 0);
	deadline = max(deadline - own, 0);
	observe()
}

inline grant(g) {
	printf("grant %d", g);
	grants[g].service = CACHED;
	observe()
}

/* A grant that is not admitted becomes an ordinary one before the application sees it. */
#define basisOf(g) max(heard, grants[g].granted)
inline deliver(g) {
	printf("deliver %d", g);
	grants[g].client = DONE;
	if
	:: !has(grants[g].recallID) && !has(grants[g].lossID) ->
		basis = (uses(0) || uses(1) -> basis : basisOf(g));
		grants[g].client = (basisOf(g) >= basis || !keeps(C4) -> USED : DONE)
	:: else
	fi;
	observe()
}

inline recall(g) {
	printf("recall %d", g);
	grants[g].service = RECALLED;
	lastEvent++;
	grants[g].recallID = lastEvent;
	observe()
}

inline hear(t) {
	heard = max(heard, t);
	basis = max(basis, min(
		(grants[0].unanswered && keeps(C3) -> min(heard, grants[0].recalled) : heard),
		(grants[1].unanswered && keeps(C3) -> min(heard, grants[1].recalled) : heard)))
}

inline event(e) {
	printf("event %d", e);
	arrived = arrived | 1 << e;
	for (i : 0 .. 1) {
		if
		:: uses(i) && grants[i].recallID == e -> grants[i].unanswered = true
		:: uses(i) && grants[i].lossID == e -> finish(grants[i])
		:: else
		fi
	}
	do
	:: has(seen + 1) -> seen++
	:: else -> break
	od;
	if
	:: awaited > 0 && awaited <= seen -> awaited = 0; hear(heardNext); heardNext = 0
	:: else
	fi;
	observe()
}

inline keep(g) {
	printf("keep %d", g);
	grants[g].service = KEPT;
	observe()
}

inline kept(g) {
	printf("kept %d", g);
	finish(grants[g]);
	observe()
}

inline send(k) {
	printf("send %d", k);
	renewals[k].inFlight = true;
	observe()
}

inline apply(k) {
	printf("apply %d", k);
	renewals[k].answered = true;
	renewals[k].last = lastEvent;
	observe()
}

inline respond(k) {
	printf("respond %d", k);
	if
	:: renewals[k].sent > sent || renewals[k].sent == sent && renewals[k].at < at ->
		sent = renewals[k].sent;
		at = renewals[k].at
	:: else
	fi;
	if
	:: renewals[k].last <= seen || !keeps(C2) -> hear(renewals[k].at)
	:: else ->
		heardNext = (awaited > 0 -> heardNext : renewals[k].at);
		awaited = (awaited > 0 -> awaited : renewals[k].last)
	fi;
	renewals[k].inFlight = false;
	renewals[k].answered = false;
	renewals[k].sent = 0;
	renewals[k].at = 0;
	renewals[k].last = 0;
	observe()
}

#define unfinished (grants[0].client != DONE || grants[1].client != DONE)

#define STEPS_OF_GRANT(g) \
	:: d_step { grants[g].service == 0 && (g == 0 || grants[0].service > 0) -> grant(g) } \
	:: d_step { grants[g].service > 0 && grants[g].client == AWAITED -> deliver(g) } \
	:: d_step { grants[g].service == CACHED && grants[g].client != DONE -> recall(g) } \
	:: d_step { grants[g].service == RECALLED && grants[g].unanswered -> keep(g) } \
	:: d_step { grants[g].service == KEPT && uses(g) -> kept(g) }

#define STEP_OF_EVENT(e) :: d_step { unfinished && e <= lastEvent && !has(e) -> event(e) }

#define STEPS_OF_RENEWAL(k) \
	:: d_step { unfinished && !renewals[k].inFlight -> send(k) } \
	:: d_step { renewals[k].inFlight && !renewals[k].answered -> apply(k) } \
	:: d_step { renewals[k].answered -> respond(k) }

active proctype cache() {
	do
	:: d_step { unfinished -> tick(SLOW, TICK) }
	:: d_step { unfinished && sent > -TIMEOUT -> tick(TICK, 0) }
	STEPS_OF_GRANT(0)
	STEPS_OF_GRANT(1)
	STEP_OF_EVENT(1)
	STEP_OF_EVENT(2)
	STEP_OF_EVENT(3)
	STEP_OF_EVENT(4)
	STEPS_OF_RENEWAL(0)
#if RENEWALS > 1
	STEPS_OF_RENEWAL(1)
#endif
	od
}

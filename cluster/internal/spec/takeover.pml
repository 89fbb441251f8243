/*
 * Machine time across elections, takeovers and Readings.
 *
 * Claim: once a command that was sent at real time t has been applied at machine time at, machine
 * time never exceeds at + (real time - t). The other models assume that.
 *
 * Raft is one log. A node's entry is committed in whichever term the node leads at that moment, but
 * before any that the node proposes later. A deposed leader keeps counting, stamping and reporting
 * Readings for any length of time. A Reading that is late is one that was heard earlier.
 */
#include "common.pml"

mtype = { T1, T2, T3, T6, T6_snapshot, T7_term, T7_late, T8 };

#ifndef TAKEOVERS
#define TAKEOVERS 3
#endif
#ifndef ENTRIES
#define ENTRIES 2 /* besides takeovers */
#endif
#ifndef TERMS
#define TERMS 3
#endif
#ifndef TICKS
#define TICKS 2
#endif

/* Raft and the state machine. */
byte term = 1, leader;
byte applied, now, lastStamped;
byte lastTerm; /* of the entry lastStamped; only T7_term needs it */

typedef Reading { byte index, time, inTerm }
Reading heard[2]; /* by each node */
byte latest[2];   /* each node's last proposer */

#define STARTING 1 /* its takeover is in flight */
#define RUNNING 2
#define ENDED 3

/* A proposer is one takeover, and its clock. */
typedef Proposer {
	byte node, phase;
	Reading clock;
	bool inFlight; /* an entry, with one command */
	byte stamp, sent
}
Proposer proposers[TAKEOVERS];
#define P proposers[p]

byte time;  /* real time */
byte lead;  /* the highest sent - at of any command */
byte started, entries;
byte p, i;  /* scratch */

#define isCurrent(k) (proposers[k].phase == RUNNING && latest[proposers[k].node] == k)

inline observe() {
	printf(" -> now=%d clocks=", now);
	for (i : 1 .. started) {
		printf("%d,", (isCurrent(i - 1) -> proposers[i - 1].clock.time : 0))
	}
	printf("\n");
	p = 0;
	i = 0;
	assert(now + lead <= time)
}

inline end(x) {
	x.phase = ENDED;
	x.inFlight = false;
	x.clock.index = 0;
	x.clock.time = 0;
	x.clock.inTerm = 0;
	x.stamp = 0;
	x.sent = 0
}

/* A node believes that it has become the leader, even if it was the leader already. */
inline start(n) {
	printf("start %d", n);
	for (i : 0 .. TAKEOVERS - 1) {
		if
		:: keeps(T8) && i < started && proposers[i].node == n -> end(proposers[i])
		:: else
		fi
	}
	proposers[started].node = n;
	proposers[started].phase = STARTING;
	proposers[started].inFlight = true;
	latest[n] = started;
	started++;
	observe()
}

inline commitTakeover() {
	/* Without T1, the clock has been counting since the proposal. */
	P.clock.time = P.clock.time + now;
	if
	:: !keeps(T6) ||
	   keeps(T7_term) && heard[P.node].index >= lastStamped ||
	   !keeps(T7_term) && heard[P.node].inTerm == lastTerm ->
		P.clock.time = max(P.clock.time, heard[P.node].time)
	:: else
	fi;
	P.clock.index = applied;
	P.clock.inTerm = term;
	P.phase = RUNNING
}

inline commitEntry() {
	now = (P.clock.inTerm == term || !keeps(T3) -> max(now, P.stamp) : now);
	P.clock.index = (P.clock.inTerm == term || !keeps(T7_late) -> applied : P.clock.index);
	lastStamped = applied;
	lastTerm = (keeps(T7_term) -> 0 : term);
	lead = max(lead, P.sent - now);
	P.stamp = 0;
	P.sent = 0
}

/* The bits of paused are the proposers that do not count this tick (T4, T5). */
inline tick(paused) {
	printf("tick %d", paused);
	time++;
	for (i : 0 .. TAKEOVERS - 1) {
		if
		:: !(paused >> i & 1) &&
		   (proposers[i].phase == RUNNING || !keeps(T1) && proposers[i].phase == STARTING) ->
			proposers[i].clock.time++
		:: else
		fi
	}
	observe()
}

#define busy(k, n) (k < started && proposers[k].node == n && proposers[k].inFlight)
#define mayStart(n) (started < TAKEOVERS && !(busy(0, n) || busy(1, n) || busy(2, n) || busy(3, n)))
#define running(k) (k < started && proposers[k].phase == RUNNING)
#define inFlight(k) (k < started && proposers[k].inFlight)
#define isNews(k, n) (heard[n].index != proposers[k].clock.index || heard[n].time != proposers[k].clock.time)

inline hear(k, n) {
	printf("hear %d %d", k, n);
	heard[n].index = proposers[k].clock.index;
	heard[n].time = proposers[k].clock.time;
	heard[n].inTerm = (keeps(T7_term) -> 0 : proposers[k].clock.inTerm);
	observe()
}

/* The worst command is one that was sent just before the stamp. */
inline propose(k) {
	printf("propose %d", k);
	entries++;
	proposers[k].inFlight = true;
	proposers[k].stamp = proposers[k].clock.time;
	proposers[k].sent = time;
	observe()
}

inline join(k) {
	printf("join %d", k);
	proposers[k].sent = time;
	observe()
}

inline commit(k) {
	printf("commit %d", k);
	p = k;
	applied++;
	P.inFlight = false;
	if
	:: P.phase == STARTING -> commitTakeover()
	:: else -> commitEntry()
	fi;
	observe()
}

inline lose(k) {
	printf("lose %d", k);
	end(proposers[k]);
	observe()
}

inline elect(n) {
	printf("elect %d", n);
	term++;
	leader = n;
	observe()
}

/* The next leader has restarted from a snapshot, or installed one. */
inline snapshot() {
	printf("snapshot");
	lastStamped = (keeps(T6_snapshot) -> applied : 0);
	observe()
}

#define STEPS_OF(k) \
	:: d_step { running(k) && !inFlight(k) && entries < ENTRIES -> propose(k) } \
	:: d_step { running(k) && inFlight(k) && !keeps(T2) -> join(k) } \
	:: d_step { inFlight(k) && proposers[k].node == leader -> commit(k) } \
	:: d_step { inFlight(k) && proposers[k].node != leader -> lose(k) } \
	:: d_step { running(k) && isNews(k, 0) -> hear(k, 0) } \
	:: d_step { running(k) && isNews(k, 1) -> hear(k, 1) } \
	:: d_step { running(k) && time < TICKS -> tick(1 << k) }

active proctype cluster() {
	do
	:: d_step { started > 0 && time < TICKS -> tick(0) }
	:: d_step { started > 0 && term < TERMS -> elect(1 - leader) }
	:: d_step { mayStart(leader) -> start(leader) }
	:: d_step { lastStamped != applied || !keeps(T6_snapshot) -> snapshot() }
	STEPS_OF(0)
	STEPS_OF(1)
	STEPS_OF(2)
#if TAKEOVERS > 3
	STEPS_OF(3)
#endif
	od
}

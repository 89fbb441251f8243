package main

import "slices"

const client = "./lockapi"

// lockapiFaults are in the client engine.
func lockapiFaults() []fault {
	return slices.Concat(beliefFaults(), abandonFaults(), sessionFaults(), modeFaults(), warningFaults(), agentFaults(), resumeFaults(), engineFaults(), remoteFaults(),
		pendingFaults(), lockerFaults())
}

// beliefFaults are in when the client stops believing that it holds a lock, and what it
// does then.
func beliefFaults() []fault {
	return []fault{
		{
			name: "client: the TTL counts from the answer to a renewal, not its sending", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/renew.go", old: "s.credit(sent, s.now(), r)",
			new: "s.credit(s.now(), s.now(), r)", pkg: client, test: "TestBeliefCountsFromTheFirstSending",
		},
		{
			name: "client: the TTL counts from the answer to an acquire, not its sending", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/acquire.go", old: "s.credit(a.sent, now, r)",
			new: "s.credit(now, now, r)", pkg: client, test: "TestAcquireRenewsBeforeItSucceeds",
		},
		{
			name: "client: the belief ignores that clocks drift apart", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/belief.go", old: "time.Duration(i - i/driftShare)",
			new: "time.Duration(i)", pkg: client, test: "TestBeliefForgetsOldPairs",
		},
		{
			name: "client: the belief uses the latest answer, not the best one", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/belief.go", old: "!b.known || offset > b.offset",
			new: "true", pkg: client, test: "TestBeliefUsesTheBestPair",
		},
		{
			name: "client: a grant stays valid without a safety margin", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/belief.go", old: "slow(u) - b.margin",
			new: "slow(u)", pkg: client, test: "TestBelief|TestLapsedGrant",
		},
		{
			name: "client: MaxHold does not limit a grant's validity", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/hold.go", old: "until = min(until, own)",
			new: "_ = own", pkg: client, test: "TestMaxHold",
		},
		{
			name: "client: the context of a grant does not end at its MaxHold", property: "S8: the context of a grant ends when the grant does",
			file: "lockapi/hold.go", old: "heap.Push(s.heapOf(g), g)",
			new: "_ = g", pkg: client, test: "TestMaxHold",
		},
		{
			name: "client: an answer revives a lapsed grant", property: "a cancelled grant is never revived",
			file: "lockapi/send.go", old: "\ts.lapse(now)\n",
			new: "", pkg: client, test: "TestAnswerAfterTheBelief",
		},
		{
			name: "client: Valid does not check the clock", property: "a lock's validity is checked whenever it is used",
			file: "lockapi/grant.go", old: "defer s.unlock()\n\ts.lapse(s.now())\n\treturn g.cause == nil",
			new: "defer s.unlock()\n\treturn g.cause == nil", pkg: client, test: "TestValidLooksAtTheClock",
		},
		{
			name: "client: a lapsed grant is not released", property: "a lapsed grant does not block the lock for ever",
			file: "lockapi/lapse.go", old: "s.drop(drop{grant: g.id, lapsed: true, had: true})",
			new: "_ = g", pkg: client, test: "TestLapsedGrant",
		},
		{
			name: "client: acquires overtake the release of a lapsed grant", property: "a lapsed grant is released before anything else",
			file: "lockapi/issue.go", old: "return s.lapsed == 0 && ",
			new: "return ", pkg: client, test: "TestLapsedGrant",
		},
		{
			name: "client: renewals overtake the release of a lapsed grant", property: "a lapsed grant is released before anything else",
			file: "lockapi/session.go", old: "if s.lapsed == 0 {\n\t\tstop = nil",
			new: "if true {\n\t\tstop = nil", pkg: client, test: "TestLapsedGrant",
		},
		{
			name: "client: acquire succeeds with a grant that is not valid", property: "acquire succeeds only with a valid grant",
			file: "lockapi/hold.go", old: "if now >= s.validUntil(g) {",
			new: "if now < 0 {", pkg: client, test: "TestAcquireRenews|TestMaxHoldPassed",
		},
	}
}

// abandonFaults are in what a client leaves behind, and in the events that it gets.
func abandonFaults() []fault {
	return []fault{
		{
			name: "client: a cancelled acquire is not withdrawn from the service", property: "S10: a cancelled acquire leaves no hold and no place in the queue",
			file: "lockapi/abandon.go", old: "s.spawn(func() { s.abandon(a) })",
			new: "_ = a", pkg: client, test: "TestCancelledWait|TestAbandon",
		},
		{
			name: "client: withdrawals wait for each other when the window is full", property: "S10: a cancelled acquire leaves no hold and no place in the queue",
			file: "lockapi/abandon.go", old: "if !ok && !a.resumed {",
			new: "if !ok && false {", pkg: client, test: "TestAbandonBehindAWaitingAcquire",
		},
		{
			name: "client: an ended context is reported as a lock held by another", property: "S20: only the machine says that another client holds a lock",
			file: "lockapi/request.go", old: "return nil, q.wrapError(err) // nothing was sent",
			new: "return nil, q.wrapError(errors.Join(ErrNotAcquired, err)) // nothing was sent", pkg: client, test: "TestNotAcquired",
		},
		{
			name: "client: an unsent acquire is reported as a lock held by another", property: "S20: only the machine says that another client holds a lock",
			file: "lockapi/acquire.go", old: "err = unsentError(ctx, err)",
			new: "err = errors.Join(ErrNotAcquired, err)", pkg: client, test: "TestNotAcquired",
		},
		{
			name: "client: an unanswered acquire is reported as a lock held by another", property: "S20: only the machine says that another client holds a lock",
			file: "lockapi/abandon.go", old: "if a.parked || rejected && errors.Is(ErrorOf(*a.result), ErrNotAcquired) {",
			new: "if true {", pkg: client, test: "TestNotAcquired",
		},
		{
			name: "client: an unanswered release is given up when its context ends", property: "a release is repeated until it is answered",
			file: "lockapi/release.go", old: "s.spawn(func() {\n\t\t\t_ = g.decided(s.ctx)\n\t\t\tr, err := s.complete(&later, sent)\n\t\t\tg.released(r, err)\n\t\t})",
			new: "_ = later", pkg: client, test: "TestReleaseWhenNobodyAnswers",
		},
		{
			name: "client: it does not ask for events that may have been dropped", property: "an event that was dropped is repeated soon",
			file: "lockapi/event.go", old: "n > 0 && n+2 >= cap(events)",
			new: "n < 0", pkg: client, test: "TestEventsThatFindNoRoom",
		},
		{
			name: "client: a repeated loss event is handled twice", property: "S9: a client handles each loss once",
			file: "lockapi/event.go", old: "if _, again := s.ahead[e]; again || e <= s.seen {",
			new: "if _, again := s.ahead[e]; again {", pkg: client, test: "TestLossIsHeardOnce",
		},
		{
			name: "client: it acknowledges events although an earlier one is missing", property: "S9: a loss is reported until it is acknowledged",
			file: "lockapi/event.go", old: "if e != s.seen+1 {",
			new: "if false {", pkg: client, test: "TestLossIsHeardOnce",
		},
		{
			name: "client: a loss that arrives before its grant is forgotten", property: "S9: a client learns of each loss",
			file: "lockapi/event.go", old: "s.lostEarly[o.Result.Grant] = earlyLoss{",
			new: "_ = earlyLoss{", pkg: client, test: "TestLossBeforeItsGrant",
		},
	}
}

// sessionFaults are in how a session numbers commands, sends them again, and ends.
func sessionFaults() []fault {
	return []fault{
		{
			name:     "client: a slot is used again before its command is answered",
			property: "S3: a slot has one command at a time",
			file:     "lockapi/window.go", old: "case u.seq == 0:",
			new: "case u.seq == 0 || len(w.ring) == fsm.WindowSize:", pkg: client, test: "TestWindow|TestUnansweredCommands",
		},
		{
			name:     "client: a command without an answer holds up later ones",
			property: "commands without an answer delay only their own client",
			file:     "lockapi/window.go", old: "fsm.WindowSize-reserve-w.inUse)",
			new: "fsm.WindowSize-reserve-int(w.next-w.mark))", pkg: client, test: "TestUnansweredCommands",
		},
		{
			name: "client: one identity may use all slots", property: "commands without an answer delay only their own client",
			file: "lockapi/window.go", old: "return identity == \"\" || w.has[identity] < 3*max(1, w.free(reserve))",
			new: "return true", pkg: client, test: "TestUnansweredCommands",
		},
		{
			name: "client: a waiting acquire keeps its place in the window", property: "a long wait does not block the window of command numbers",
			file: "lockapi/acquire.go", old: "a.parked = true\n\t\ts.settleSeq(a.cmd.Seq)",
			new: "a.parked = true", pkg: client, test: "TestALongWait",
		},
		{
			name: "client: a later refusal hides an earlier unknown outcome", property: "an unknown outcome is not reported as a refusal",
			file: "lockapi/send.go", old: "sent = sent || !unavailable && !refused",
			new: "sent = !unavailable && !refused", pkg: client, test: "TestRefusalAfterADoubt",
		},
		{
			name: "client: a command sent on a broken link counts as never sent", property: "an unknown outcome is not reported as a refusal",
			file: "lockapi/remote/call.go", old: "a.unknown = a.unknown || a.sentOn != nil",
			new: "a.unknown = a.unknown && a.sentOn != nil", pkg: "./lockapi/remote", test: "TestRefusalAfterUnknown",
		},
		{
			name: "client: a second caller is not told of an unknown outcome", property: "an unknown outcome is not reported as a refusal",
			file: "lockapi/remote/call.go", old: "next.commandState = a.commandState",
			new: "next.commandState = a.commandState\n\t\tnext.unknown = false", pkg: "./lockapi/remote", test: "TestSecondCallerInheritsUnknown",
		},
		{
			name: "client: a reused call object keeps an earlier unknown outcome", property: "refusals and unknown outcomes are not confused",
			file: "lockapi/remote/call.go", old: "*a = call{ready: a.ready}",
			new: "*a = call{ready: a.ready, commandState: commandState{unknown: a.unknown}}", pkg: "./lockapi/remote", test: "TestRecycledCallIsEmpty",
		},
		{
			name: "client: a final refusal hides an earlier unknown outcome", property: "an unknown outcome is not reported as a refusal",
			file: "lockapi/remote/receive.go", old: "if a.mayHaveEffect() { // an earlier node may have executed it",
			new: "if false {", pkg: "./lockapi/remote", test: "TestUnsupportedAfterUnknown",
		},
		{
			name: "client: a caller that has given up stays in the list of callers", property: "each answer goes to the caller that waits for it",
			file: "lockapi/remote/call.go", old: "before.nextWaiter = a.nextWaiter",
			new: "_ = a.nextWaiter", pkg: "./lockapi/remote", test: "TestSecondCallerGivesUp",
		},
		{
			name: "client: a repeated command stays on the same link", property: "a client does not lose its session because one node is stuck",
			file: "lockapi/remote/call.go", old: "if first.sentOn != nil && first.sentOn == b.link {",
			new: "if false {", pkg: "./lockapi/remote", test: "TestStuckCommandOnBusyLink",
		},
		{
			name: "client: a command without an answer is sent again too late", property: "a client does not lose its session because one node is stuck",
			file: "lockapi/send.go", old: "time.AfterFunc(s.ttl/doubtShare,",
			new: "time.AfterFunc(s.ttl*doubtShare,", pkg: client, test: "TestRenewalIsSentAgain",
		},
		{
			name: "client: a waiting acquire fails when its session ends", property: "an acquire queues again under the next session",
			file: "lockapi/request.go", old: "if !errors.Is(err, ErrSessionGone) {",
			new: "if !errors.Is(err, ErrUnsupported) {", pkg: client, test: "TestSessionEnds",
		},
		{
			name: "client: all acquires of a session have the same owner", property: "S1: at most one owner holds a lock",
			file: "lockapi/acquire.go", old: "strconv.AppendUint(owner, uint64(c.Seq), 10)",
			new: "owner", pkg: client, test: "TestEveryAcquireIsItsOwnOwner|TestWindowIsNeverExceeded",
		},
		{
			name: "client: Close waits for a service that is gone", property: "every call ends",
			file: "lockapi/session.go", old: "context.WithTimeout(ctx, s.ttl)", new: "context.WithCancel(ctx)",
			pkg: client, test: "TestCloseWithoutDeadline",
		},
		{
			name: "client: grants stay valid after Close", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/session.go", old: "s.finish(g, ErrClosed)\n\t}\n\ts.unlock()",
			new: "_ = g\n\t}\n\ts.unlock()", pkg: client, test: "TestClose",
		},
		{
			name: "client: a fenced client opens a new session", property: "a client stops when another process has taken over its session",
			file: "lockapi/client.go", old: "case errors.Is(cause, ErrFenced):",
			new: "case errors.Is(cause, ErrClosed):", pkg: client, test: "TestCloneIsFenced",
		},
		{
			name: "client: it reads twice whether it is fenced, and can miss it", property: "a client stops when another process has taken over its session",
			file: "lockapi/client.go", old: "case cause == nil:",
			new: "case c.current.cause() == nil:", pkg: client, test: "TestFencedClientOpensNoSession",
		},
	}
}

// modeFaults are in what is acquired.
func modeFaults() []fault {
	return []fault{
		{
			name: "client: readers acquire the lock exclusively", property: "readers share a lock",
			file: "lockapi/rwmutex.go", old: "q.want.Mode = fsm.Shared",
			new: "_ = fsm.Shared", pkg: client, test: "TestReadersAndWriters",
		},
		{
			name: "client: tokens of several names are in the wrong order", property: "S2: each name is returned with its own token",
			file: "lockapi/grant.go", old: "g.rest[i].Token = tokens[i]",
			new: "g.rest[i].Token = tokens[len(tokens)-1-i]", pkg: client, test: "TestAll",
		},
		{
			name: "client: an overloaded node is asked again at once", property: "a client pauses as long as an overloaded node asks",
			file: "lockapi/backoff.go", old: "asked > 0 {",
			new: "asked < 0 {", pkg: client, test: "TestOverloadDelaysRetries|TestPauseAfter",
		},
	}
}

// warningFaults are in the warnings before a loss.
func warningFaults() []fault {
	return []fault{
		{
			name: "client: each warning is sent twice", property: "a warning comes once",
			file: "lockapi/warning.go", old: "append(h.queue, w)",
			new: "append(h.queue, w, w)", pkg: client, test: "TestWarning$",
		},
		{
			name: "client: a warning waits for the next periodic check", property: "a warning comes the requested time before the loss",
			file: "lockapi/renew.go", old: "nap = min(nap, at-now)",
			new: "_ = at", pkg: client, test: "TestWarning$",
		},
		{
			name: "client: it does not report that a threatened loss was averted", property: "each warning is followed by its result",
			file: "lockapi/send.go", old: "\ts.checkAverted(now)\n",
			new: "", pkg: client, test: "TestWarning$",
		},
		{
			name: "client: it does not report the loss after a warning", property: "each warning is followed by its result",
			file: "lockapi/lapse.go", old: "\t\ts.warnLost(cause)\n",
			new: "", pkg: client, test: "TestWarning$",
		},
	}
}

// agentFaults are in what is acquired for others.
func agentFaults() []fault {
	return []fault{
		{
			name: "agent: all agents have the same owner", property: "S1: at most one owner holds a lock",
			file: "lockapi/acquire.go", old: "owner, by = append(owner, 'a'), uint64(c.Session)",
			new: "owner = append(owner, 'a')", pkg: client, test: "TestAgentsAreDifferentOwners",
		},
		{
			name: "agent: a repeat under the next session gets a second grant", property: "S3: a command takes effect at most once",
			file: "lockapi/agent.go", old: "r.Key = NewNonce().Passing() // so",
			new: "// so", pkg: client, test: "TestAgentOutlivesItsSession",
		},
		{
			name:     "agent: a withdrawn grant is released without the proof of its acquire",
			property: "S10: a cancelled acquire leaves no hold and no place in the queue",
			file:     "lockapi/drop.go", old: "c.Behalf, c.For, c.Secret, c.Proof = of.Behalf, of.For, of.Secret, of.Proof",
			new: "c.Behalf, c.For, c.Secret = of.Behalf, of.For, of.Secret", pkg: client, test: "TestAgentWithdrawsFromAFullWindow",
		},
		{
			name: "agent: two requests with the same key are both executed", property: "S3: a command takes effect at most once",
			file: "lockapi/agent_key.go", old: "a.flights[at] = f",
			new: "_ = at", pkg: client, test: "TestAgentKeys",
		},
	}
}

// resumeFaults are in how a process resumes the session of another.
func resumeFaults() []fault {
	return []fault{
		{
			name: "resume: the earlier process can still use the session", property: "S16: only one process can use a session",
			file: "fsm/session.go", old: "case c.Op != OpResume && c.Incarnation != ss.incarnation:",
			new: "case c.Op != OpResume && c.Incarnation > ss.incarnation:", pkg: client, test: "TestCloneIsFenced",
		},
		{
			name: "resume: losses are not repeated when a session attaches again", property: "S9: a loss is reported until it is acknowledged",
			file: "fsm/session.go", old: "for _, e := range ss.events[:min(len(ss.events), EventsRepeated)] {",
			new: "for _, e := range ss.events[:0] {", pkg: client, test: "TestDroppedEventComesAgain|TestEventsWhileResuming",
		},
		{
			name: "resume: events that nobody has seen count as acknowledged", property: "S9: a loss is reported until it is acknowledged",
			file: "lockapi/takeover.go", old: "newWindow(fsm.Seq(r.Value)), left.Seen",
			new: "newWindow(fsm.Seq(r.Value)), left.Seen+1000", pkg: client, test: "TestEventsWhileResuming",
		},
		{
			name: "resume: command numbers start again at 1", property: "S3: a command takes effect at most once",
			file: "lockapi/takeover.go", old: "newWindow(fsm.Seq(r.Value)), left.Seen",
			new: "newWindow(1), left.Seen", pkg: client, test: "TestResume$",
		},
		{
			name: "resume: a retry counts as another resume", property: "a late copy of a resume fences no process",
			file: "lockapi/resume.go", old: "case c.resumeNonce == (fsm.Nonce{}):",
			new: "case c.resumeNonce == (fsm.Nonce{}) || true:", pkg: client, test: "TestResumeErrors",
		},
		{
			name: "resume: the session file is not written", property: "locks are found again after a crash of the process",
			file: "lockapi/session.go", old: "if err := s.client.writeSessionFile(s); err != nil {",
			new: "if err := error(nil); err != nil {", pkg: client, test: "TestResume$|TestCrashAtEveryStep",
		},
		{
			name: "resume: the session file of another process is overwritten", property: "locks are found again after a crash of the process",
			file: "lockapi/session_file.go", old: "case there == ours:",
			new: "case there == ours || true:", pkg: client, test: "TestResumeErrors",
		},
		{
			name: "close: nothing is sent if the context has ended", property: "a client that is closed releases its locks",
			file: "lockapi/client.go", old: "ctx, cancel := lingering(ctx)", new: "ctx, cancel := context.WithCancel(ctx)",
			pkg: client, test: "TestCloseWithEndedContext",
		},
		{
			name: "close: the session file stays if the end event precedes the answer", property: "a closed session is not resumed",
			file: "lockapi/session.go", old: "case over == nil, errors.Is(over, ErrSessionGone):", new: "case over == nil:",
			pkg: client, test: "TestEndEventBeforeCloseAnswer",
		},
		{
			name: "resume: the contents of a session are shown without its secret", property: "only a client with the secret sees what a session holds",
			file: "lockapi/query.go", old: "case !v.Proves(q.Session, HashSecret(q.Secret)):",
			new: "case q.Secret == (fsm.Secret{1}):", pkg: "./lockapi/mem", test: "TestContract/inspection/a_session_is_shown",
		},
		{
			name: "resume: a wait that was granted meanwhile is returned as a wait", property: "Resume returns the present state of the session",
			file: "lockapi/takeover.go", old: "if granted[v.Seq] {",
			new: "if false {", pkg: client, test: "TestEventsWhileResuming",
		},
		{
			name: "client: its clock stops while the machine sleeps", property: "S8: a client gives up a lock before another can get it",
			file: "internal/clock/boot_linux.go", old: "(wall-monotonic-last.drift).Abs() > askJitter", new: "(wall-monotonic-last.drift).Abs() > 1e6*askJitter",
			pkg: "./internal/clock", test: "TestBootClock",
		},
		{
			name: "client: a call continues after its session has ended", property: "a call ends with an error when its session has ended",
			file: "lockapi/within.go", old: "return j.Context.Done(), j.session.Done()",
			new: "return j.Context.Done(), nil", pkg: client, test: "TestJoinedContext",
		},
		{
			name: "client: the end of a short MaxHold is noticed at the next renewal", property: "S8: a client gives up a lock before another can get it",
			file: "lockapi/hold.go", old: "if s.validUntil(g) < s.renewals.nextCheck {",
			new: "if false {", pkg: client, test: "TestContextOfShortMaxHold",
		},
		{
			name: "client: the end of a grant is late by a pause", property: "S8: a client stops believing before others can have the lock",
			file: "lockapi/grant.go", old: "\twall := time.Now()\n\treturn wall.Add(at - s.now())", new: "\tleft := at - s.now()\n\treturn time.Now().Add(left)",
			pkg: "./lockapi", test: "TestWallTimeIsNotLate",
		},
	}
}

package main

// remoteFaults are in the client's side of the network protocol.
func remoteFaults() []fault {
	const remote = "./lockapi/remote"
	return []fault{
		{
			name: "remote: a session is resumed although the endpoints are of two clusters", property: "S1: at most one owner holds a lock",
			file: "lockapi/remote/clusters.go", old: " || c.Op == fsm.OpResume }", new: " }",
			pkg: "./lockapi/remote", test: "TestLateEndpointOfAnotherCluster",
		},
		{
			name: "client: waits for ever for a cluster that was lost", property: "a client of a lost cluster continues in the one that has its backup",
			file: "lockapi/remote/addresses.go", old: "slices.Contains(h.GetPredecessors(), b.cluster) {", new: "false {",
			pkg: "./lockapi/remote", test: "TestSuccessor",
		},
		{
			name: "client: uses a cluster before its backup", property: "a client of a lost cluster continues in the one that has its backup, and not before",
			file: "lockapi/remote/successor.go", old: "if h.GetAwaitsBackup() {", new: "if false {",
			pkg: remote, test: "TestClusterBeforeOneThatAwaits",
		},
		{
			name: "client: prefers the first node to one of a cluster that works", property: "a client opens no session in a cluster that awaits its backup if another works",
			file: "lockapi/remote/connect.go", old: "if r.best != nil && r.b.book.isOutside(", new: "if false && r.b.book.isOutside(",
			pkg: remote, test: "TestClusterBeforeOneThatAwaits",
		},
		{
			name: "client: stays in a cluster that awaits its backup", property: "a client leaves a cluster that awaits its backup when another works",
			file: "lockapi/remote/successor.go", old: "if l != nil && b.book.isOutside(", new: "if false && b.book.isOutside(",
			pkg: remote, test: "TestLeavesClusterThatAwaits",
		},
		{
			name: "remote: the number of opens under way is not limited", property: "new sessions are attached and renewed in time",
			file: "lockapi/remote/call.go", old: "if c.Op == fsm.OpOpen {\n\t\tdone",
			new: "if false {\n\t\tdone", pkg: remote, test: "TestOpensAreLimited",
		},
		{
			name: "remote: sessions are opened while commands are overdue", property: "opening sessions does not make others expire",
			file: "lockapi/remote/open.go", old: "len(b.link.progress.overdue) > 0",
			new: "false", pkg: remote, test: "TestOpensWaitForOverdueCommands",
		},
		{
			name: "remote: queued commands count as stuck", property: "a client does not change the node because of its own load",
			file: "lockapi/remote/stuck.go", old: "return l.progress.answeredUpTo-a.sentAt.at > overtakenBy+extraSilence(len(b.sessions)) ||",
			new: "return true ||", pkg: remote, test: "TestQueuedIsNotStuck",
		},
		{
			name: "remote: overtaken commands do not count as stuck", property: "a client does not lose its session because one node is stuck",
			file: "lockapi/remote/stuck.go", old: "return l.progress.answeredUpTo-a.sentAt.at > overtakenBy+extraSilence(len(b.sessions)) ||",
			new: "return false ||", pkg: remote, test: "TestIsStuck|TestStuckCommandOnBusyLink",
		},
		{
			name: "remote: a full event queue drops the end of the session", property: "a client learns that its session has ended",
			file: "lockapi/remote/reader.go", old: "len(r.queue) >= readerQueueMax && !r.last", new: "len(r.queue) >= readerQueueMax",
			pkg: "./lockapi/remote", test: "TestFullReaderGetsTheEnd",
		},
		{
			name: "remote: events of another incarnation are delivered", property: "S16: only one process can use a session",
			file: "lockapi/remote/receive.go", old: "s == nil || s.incarnation != o.Key.Incarnation", new: "s == nil",
			pkg: "./lockapi/remote", test: "TestEventsOfAnotherIncarnation",
		},
		{
			name: "remote: a session is fenced with the process before", property: "S16: only one process can use a session",
			file: "lockapi/remote/receive.go", old: "case by.incarnation != s.incarnation:", new: "case false:",
			pkg: "./lockapi/remote", test: "TestAttachIsFencedByTheResume",
		},
		{
			name: "remote: a late answer sets an earlier incarnation", property: "S16: only one process can use a session",
			file: "lockapi/remote/session.go", old: "\tcase i < s.incarnation: // the session was resumed after this", new: "\tcase false:",
			pkg: "./lockapi/remote", test: "TestLateAnswerKeepsIncarnation",
		},
		{
			name: "remote: the number of the last attach is forgotten", property: "each renewal has a new number",
			file: "lockapi/remote/session.go", old: "\t\ts.renewal = c.Seq\n", new: "\t\t_ = c.Seq\n",
			pkg: "./lockapi/remote", test: "TestLateAnswerKeepsIncarnation",
		},
		{
			name: "remote: the mark of a command is lost on the way", property: "storybooks give equal answers through every backend",
			file: "transport/wire/command.go", old: "\tdst = appendNumber(dst, 5, uint64(c.Mark))\n", new: "",
			pkg: "./lockapi/remote", test: "TestContract/leader/storybooks",
		},
		{
			name: "remote: every grant of an owner counts as its first", property: "storybooks give equal answers through every backend",
			file: "transport/wire/outcome.go", old: "dst = appendNumber(dst, 17, uint64(r.Count))", new: "dst = appendNumber(dst, 17, 1)",
			pkg: "./lockapi/remote", test: "TestContract/leader/storybooks",
		},
		{
			name: "backendtest: a backend does what it says that it cannot do", property: "a backend that lacks a capability refuses what needs it",
			file: "lockapi/backend/backendtest/simple_test.go", old: "case valid && c.Op == fsm.OpAcquire", new: "case false && c.Op == fsm.OpAcquire",
			pkg: "./lockapi/backend/backendtest", test: "TestSimpleBackend/permits",
		},
		{
			name: "remote: a node's \"unknown\" counts as a refusal", property: "refusals and unknown outcomes are not confused",
			file: "lockapi/remote/receive.go", old: "\t\ta.unknown = true\n", new: "",
			pkg: "./lockapi/remote", test: "TestUnknownRefusal",
		},
		{
			name: "rpc: sessions that are being opened are not counted", property: "every limit is enforced",
			file: "transport/service/conn.go", old: "len(conn.sessions)+conn.sessionsPending >= conn.sessionsMax", new: "len(conn.sessions) >= conn.sessionsMax",
			pkg: "./transport/service", test: "TestSessionLimit",
		},
		{
			name: "rpc: a refused open gives access to a session", property: "a stream can use only sessions whose secrets it has shown",
			file: "transport/service/conn.go", old: "if r.Status == fsm.StatusOK && err == nil {", new: "if err == nil {",
			pkg: "./transport/rpc", test: "TestFailedOpenGivesNoAccess",
		},
		{
			name: "rpc: the server accepts commands from a client that reads no answers", property: "every limit is enforced",
			file: "transport/rpc/stream.go", old: " || s.out.Size() > backlogSizeMax {\n\t\tif err", new: " {\n\t\tif err",
			pkg: "./transport/rpc", test: "TestBacklogIsBounded",
		},
		{
			name: "mem: a timer that finds nothing due is not set again", property: "sessions and waits time out without other commands",
			file: "lockapi/internal/machine/machine.go", old: "\t\treturn\n\t}\n\tm.rearm()\n", new: "\t\treturn\n\t}\n",
			pkg: "./lockapi/mem", test: "TestTimerAfterARenewal",
		},
		{
			name: "rpc: the error for a full stream names another limit", property: "an error names the limit that was reached",
			file: "transport/service/conn.go", old: "lockapi.Overloaded(\"sessions of one stream\", conn.sessionsMax)",
			new: "lockapi.Overloaded(\"sessions\", 1<<20)", pkg: "./transport/service", test: "TestSessionLimit",
		},
		{
			name: "service: a connection uses a session without its secret", property: "a stream can use only sessions whose secrets it has shown",
			file: "transport/service/conn.go", old: "case !showsSecret(c.Op):", new: "case !showsSecret(c.Op) && false:",
			pkg: "./transport/service", test: "TestCommandsNeedTheSecret",
		},
		{
			name: "service: events come before the answer to their attach", property: "a client gets missed events first, and in order",
			file: "transport/service/attach.go", old: "case s.answered:", new: "case s != nil:",
			pkg: "./transport/service", test: "TestEventsFollowTheAnswer",
		},
		{
			name: "service: a subscription outlives its connection", property: "every limit is enforced",
			file: "transport/service/attach.go", old: "if ended {", new: "if ended && false {",
			pkg: "./transport/service", test: "TestCloseDuringAttach",
		},
		{
			name: "service: overload refuses renewals", property: "a client can keep its locks during an overload",
			file: "transport/service/limits.go", old: "return usage.Urgent", new: "return usage.Ordinary",
			pkg: "./transport/service", test: "TestOverload",
		},
		{
			name: "remote: endpoints of several clusters are accepted", property: "S21: one client, one cluster",
			file: "lockapi/remote/clusters.go", old: "if len(e.Clusters) == 0 {", new: "if true {",
			pkg: "./lockapi/remote", test: "TestNameOfTwoClusters",
		},
		{
			name: "remote: the first link does not wait for other endpoints", property: "S21: one client, one cluster",
			file: "lockapi/remote/connect.go", old: "if decided && r.b.book.hasConnected() {", new: "if decided {",
			pkg: "./lockapi/remote", test: "TestNameOfTwoClusters|TestEndpointsOfTwoClusters",
		},
		{
			name: "remote: a cluster conflict that is found later is ignored", property: "S21: one client, one cluster",
			file: "lockapi/remote/call.go", old: "case opensOrResumes(c) && conflict != nil:", new: "case false:",
			pkg: "./lockapi/remote", test: "TestLateEndpointOfAnotherCluster",
		},
		{
			name: "remote: a cluster conflict is read twice and may be gone", property: "a command to open a session either fails or is sent",
			file: "lockapi/remote/call.go", old: "return nil, conflict\n", new: "return nil, b.book.clusterConflict()\n",
			pkg: "./lockapi/remote", test: "TestOpenDuringClusterConflict",
		},
		{
			name: "remote: a retry is sent for a caller that has given up", property: "a command that was refused because of overload is sent again",
			file: "lockapi/remote/overload.go", old: "\t\t\tb.send(first)\n", new: "\t\t\tb.send(a)\n",
			pkg: "./lockapi/remote", test: "TestRetryForSecondCaller",
		},
		{
			name: "remote: only one address of a host name is tried", property: "S21: one client, one cluster",
			file: "lockapi/remote/resolve.go", old: "hosts = slices.Compact(hosts)", new: "hosts = hosts[:1]",
			pkg: "./lockapi/remote", test: "TestNameOfTwoClusters",
		},
		{
			name: "remote: the client does not check whether its node still answers", property: "a grant arrives within seconds, whatever the TTL",
			file: "lockapi/remote/health.go", old: "h.idle >= idleChecks {", new: "h.idle >= 1<<30 {",
			pkg: "./lockapi/remote", test: "TestGrantWhenNodeHangs",
		},
		{
			name: "remote: the client stays with a node without a leader", property: "a grant arrives within seconds, whatever the TTL",
			file: "lockapi/remote/health.go", old: "if h.leaderless++; hello.GetNode() == \"\" ||", new: "if h.leaderless++; true ||",
			pkg: "./lockapi/remote", test: "TestNodeWithoutLeaderIsReplaced",
		},
		{
			name: "remote: a client of one cluster uses a node without a cluster", property: "a client's locks are in one cluster",
			file: "lockapi/remote/connect.go", old: "clusterOf(h) == \"\" && r.b.book.hasCluster()", new: "clusterOf(h) == \"\" && false",
			pkg: "./lockapi/remote", test: "TestNodeThatFormsAnotherCluster",
		},
	}
}

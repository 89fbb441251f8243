package main

// operatorFaults are in what operators do: changes of the members, forced releases, backups.
func operatorFaults() []fault {
	const plan = "./cluster/internal/membership"
	return []fault{
		{
			name: "node: its own clients wait for ever after it has stopped by itself", property: "an acquire ends when nobody can answer it",
			file: "cluster/stop.go", old: `n.shutDown(fmt.Errorf("cluster: %w: %w", lockapi.ErrClosed, why))`, new: `n.shutDown(fmt.Errorf("cluster: %w: %w", lockapi.ErrUnavailable, why))`,
			pkg: "./cluster", test: "TestOwnClientOfANodeThatStopped",
		},
		{
			name: "founder: a node without a vote counts towards the majority", property: "an acknowledged entry is on the disks of a majority",
			file: "cluster/internal/bootstrap/driver_found.go", old: "&& !d.Hooks.Votes(at.Ref) {", new: "&& false {",
			pkg: "./cluster/internal/bootstrap", test: "TestReplacedFounderNeedsAVote",
		},
		{
			name: "members: a member's vote goes to another disk", property: "a member votes once in a term",
			file: "cluster/internal/membership/plan.go", old: "now.Find(s.ID); known {\n\t\t\t// Its vote", new: "now.Find(s.ID); known && false {\n\t\t\t// Its vote",
			pkg: plan, test: "TestJoinTakesNoPlace",
		},
		{
			name: "members: a change may leave no majority alive", property: "a change of the members leaves a majority of the voters alive",
			file: "cluster/internal/membership/plan.go", old: "if alive <= voters/2 {", new: "if false {",
			pkg: plan, test: "TestPlan|FuzzPlan",
		},
		{
			name: "members: a dead node is replaced after the new one has its vote", property: "a change of the members leaves a majority of the voters alive",
			file: "cluster/internal/membership/plan.go", old: "return slices.Insert(steps, n-1, remove), nil", new: "return append(steps, remove), nil",
			pkg: plan, test: "TestPlan",
		},
		{
			name: "members: a paused leader takes the others for dead", property: "the autopilot replaces only nodes that are dead",
			file: "cluster/autopilot.go", old: "if at-w.looked > after/2 {", new: "if false {",
			pkg: "./cluster", test: "TestDeathWatch",
		},
		{
			name: "members: a node that has come back is replaced", property: "the autopilot replaces only nodes that are dead",
			file: "cluster/autopilot.go", old: "Find(dead); old.Alive {", new: "Find(dead); false && old.Alive {",
			pkg: "./cluster", test: "TestAutopilotLeavesWhoIsBack",
		},
		{
			name: "members: a replacement by the autopilot that was cut off stays as it is", property: "a dead node is replaced",
			file: "cluster/autopilot.go", old: "case voters%2 == 0:", new: "case spare != \"\" && voters%2 == 0:",
			pkg: "./cluster", test: "TestDeathWatch",
		},
		{
			name: "leader: it hands over to a node that gets no entries", property: "a transfer that fails ends (raft#696)",
			file: "cluster/succession.go", old: "return !n.hasData(m.ID)", new: "return false",
			pkg: "./cluster", test: "TestTransferToANodeThatLags",
		},
		{
			name: "changes: who comes too late misses some", property: "a reader of changes misses none, or gets an error",
			file: "lockapi/backend/feed/follower.go", old: "case after < f.after:", new: "case after < f.after && f.closed:",
			pkg: "./lockapi/backend/feed", test: "TestTooLate",
		},
		{
			name: "changes: a reader goes on in the middle of an entry", property: "a reader of changes misses none, or gets an error",
			file: "lockapi/backend/feed/follower.go", old: "if !first && next-r.at", new: "if next = min(next, r.at+1); !first && next-r.at",
			pkg: "./lockapi/backend/feed", test: "TestFollow",
		},
		{
			name: "client: the context of a grant without a MaxHold may end late", property: "S6: the context of a grant ends before another can have the lock",
			file: "lockapi/hold.go", old: "if s.validUntil(g) < s.renewals.nextCheck {", new: "if g.until != 0 && s.validUntil(g) < s.renewals.nextCheck {",
			pkg: "./lockapi", test: "TestContextOfALateGrant",
		},
		{
			name: "members: a majority may need a member that stores nothing", property: "a change of the members leaves a majority of the voters alive",
			file: "cluster/change_step.go", old: "now = n.storingNodes()", new: "now = n.memberNodes()",
			pkg: "./cluster", test: "TestMemberThatIsNeededStays",
		},
		{
			name: "members: two changes at a time", property: "one change of the members is carried out at a time",
			file: "cluster/change_step.go", old: "if t.id != change && (t.steps > 0 || now < t.until) {", new: "if false {",
			pkg: "./cluster", test: "TestTurns",
		},
		{
			name: "members: a node that was removed goes on", property: "a node that was removed stops",
			file: "cluster/roll_call.go", old: "err != nil || n.isMember(who) {", new: "err != nil || true {",
			pkg: "./cluster", test: "TestReplaceAllMembers",
		},
		{
			name: "members: a node that has lost its disk founds another cluster", property: "S12: a cluster is formed once, by the nodes that promised to join",
			file: "cluster/internal/bootstrap/formation.go", old: `f.expect == 0 || f.takenBy != "" || len`, new: "f.expect == 0 || len",
			pkg: "./cluster/internal/bootstrap", test: "TestTakenIDFoundsNothing",
		},
		{
			name: "members: a member counts as caught up while it lacks entries", property: "a change of the members leaves a majority of the voters alive",
			file: "cluster/change_step.go", old: "if applied >= last || over && now-current.at <= short {", new: "if applied+1024 >= last {",
			pkg: "./cluster", test: "TestCaughtUp",
		},
		{
			name: "members: a removed node with open streams is served", property: "a node that was removed takes no part",
			file: "cluster/internal/forward/server.go", old: "if !f.IsMember(who) {", new: "if false {",
			pkg: "./cluster/internal/forward", test: "TestOnlyMembersAreServed",
		},
		{
			name: "members: a late copy of a removal hits the node that has taken the place", property: "S3: a command takes effect at most once",
			file: "cluster/internal/membership/plan.go", old: "s.Instance != (member.Instance{}) && s.Instance != n.Instance {", new: "false {",
			pkg: "./cluster/internal/membership", test: "TestStepIsForOneDisk",
		},
		{
			name: "members: a stopped node obeys an old request to take over", property: "a leader is not deposed by an old request",
			file: "cluster/internal/rafttransport/stall.go", old: "case !t.stalls.recent():", new: "default:",
			pkg: "./cluster/internal/rafttransport", test: "TestOldTakeover",
		},
		{
			name: "node: it withdraws what HTTP clients have got when it stops", property: "S1: whoever is told that he has a lock has it",
			file: "lockapi/abandon.go", old: "a.cmd.Behalf == fsm.BehalfSelf && !a.abandoned", new: "!a.abandoned",
			pkg: "./lockapi", test: "TestAgentClosesDuringAnAcquire",
		},
		{
			name: "release: a forced release in pieces ends the next holds, too", property: "after a forced release, who got the lock then holds it",
			file: "fsm/force.go", old: "g.token <= c.LastToken", new: "g.token > 0",
			pkg: "./lockapi", test: "TestForceSparesTheNextHolder",
		},
		{
			name: "release: a forced release ends only one of the grants of a hold", property: "after a forced release, nobody holds the lock but who got it then",
			file: "fsm/force.go", old: "return len(ended) < forcedMax", new: "return false",
			pkg: machine, test: "TestStories|TestProperties",
		},
		{
			name: "release: a forced release is repeated with another session", property: "S3: a command takes effect at most once",
			file: "lockapi/agent_write.go", old: "case fsm.OpForce, fsm.OpStore:\n		return false", new: "case fsm.OpForce, fsm.OpStore:\n		return true",
			pkg: "./lockapi", test: "TestAgentWritesAtMostOnce",
		},
		{
			name: "backup: the epoch stays", property: "S2: tokens never repeat, also after a restore",
			file: "fsm/recover.go", old: "r.id, s.epoch = c.Nonce.Hi, past.Epoch", new: "r.id = c.Nonce.Hi",
			pkg: machine, test: "TestStories",
		},
		{
			name: "backup: locks are granted at once after a restore", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "fsm/apply.go", old: "if s.recovery.quiet > s.now && ", new: "if false && ",
			pkg: machine, test: "TestStories",
		},
		{
			name: "backup: locks of Redis clients without an expiry are forgotten", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "fsm/past.go", old: "if g.kind == holderNobody ||", new: "if g.kind == holderValue ||",
			pkg: machine, test: "TestPastHoldsOfAnyValue",
		},
		{
			name: "backup: a cluster in use is restored", property: "a backup is only restored into an unused cluster",
			file: "fsm/recover.go", old: "begins && (r.id != 0 || !s.isUnused())", new: "begins && r.id != 0",
			pkg: "./cluster", test: "TestBackup",
		},
		{
			name: "backup: a cluster that is founded for a backup grants locks before", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "cluster/upgrade.go", old: "err != nil || !founding.AwaitBackup {", new: "err != nil || true {",
			pkg: "./cluster", test: "TestAwaitBackup",
		},
		{
			name: "backup: a lock without an expiry is over", property: "S1: a client of a lost cluster is not contradicted while it holds a lock without an expiry",
			file: "fsm/past.go", old: "g.until > 0 && max(g.span", new: "max(g.span",
			pkg: "./cluster", test: "TestRestoreRefusesLastingLocks",
		},
		{
			name: "backup: the last lock counts, not the longest", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "fsm/past.go", old: "longest = max(longest, g.span, s.spanTo(g.until))", new: "longest = max(g.span, s.spanTo(g.until))",
			pkg: machine, test: "TestPastHolds",
		},
		{
			name: "backup: the last session counts, not the one with the longest TTL", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "fsm/past.go", old: "longest = max(longest, ss.ttl)", new: "longest = ss.ttl",
			pkg: machine, test: "TestPastSessions",
		},
		{
			name: "backup: sessions that were opened later are forgotten", property: "S1: a client of a lost cluster is not contradicted before its TTL",
			file: "cluster/operator.go", old: "lockapi.DefaultTTL, o.LongestTTL", new: "o.LongestTTL",
			pkg: "./cluster", test: "TestQuietWithoutSessions",
		},
		{
			name: "backup: places in queues get their numbers again", property: "S3: a late command of a lost cluster has no effect",
			file: "fsm/recover.go", old: "max(s.lastWaiter, past.Waiter)", new: "s.lastWaiter",
			pkg: machine, test: "TestPastNumbers",
		},
		{
			name: "backup: the epoch of the backup is taken again", property: "S2: tokens never repeat, also after a restore",
			file: "cluster/operator.go", old: "case o.Epoch <= last:", new: "case o.Epoch < last:",
			pkg: "./cluster", test: "TestRestoredEpoch",
		},
		{
			name: "members: a change that the leader may have made counts as not made", property: "an operator is not told that nothing was changed unless that is certain",
			file: "cluster/change.go", old: "if verdict.Code == peers.RefusedDoubt {", new: "if verdict.Code == peers.RefusedDoubt && !first {",
			pkg: "./cluster", test: "TestStepThatMayBeTaken",
		},
		{
			name: "backup: parts of two backups are restored into one cluster", property: "a cluster is restored from one backup",
			file: "fsm/recover.go", old: "!begins && (r.id != c.Nonce.Hi || c.Nonce.Lo != r.next", new: "!begins && (c.Nonce.Lo != r.next",
			pkg: machine, test: "TestPartsOfOneBackup",
		},
		{
			name: "backup: of many keys, the last ones are restored", property: "a restored cluster has the keys that clients of etcd wrote for good",
			file: "cluster/backup/backup.go", old: "requests = append(requests, string(", new: "requests = append(requests[:0], string(",
			pkg: "./cluster/backup", test: "TestKeysOfSeveralRequests",
		},
		{
			name: "restore: a lock whose key has no lease ends by itself", property: "S27: after a restore nothing is granted that somebody may hold",
			file: "fsm/past.go", old: "key == nil || key.Lease != 0 ||", new: "key == nil || key.Lease == 0 ||",
			pkg: "./cluster/backup", test: "TestLockWithoutALease",
		},
		{
			name: "backup: the last entry on the last disk is left out", property: "S27: after a restore nothing is granted that somebody may hold",
			file: "cluster/internal/storage/salvage.go", old: "i <= end; i++ {", new: "i < end; i++ {",
			pkg: "./cluster", test: "TestSaveDataDir$",
		},
		{
			name: "backup: the directory of a running node is read", property: "a backup from a data directory has all that its node has granted",
			file: "cluster/internal/datadir/dirlock_unix.go", old: "os.O_RDONLY, unix.LOCK_SH,", new: "os.O_RDONLY, unix.LOCK_UN,",
			pkg: "./cluster", test: "TestSaveDataDirOfARunningNode",
		},
		{
			name: "backup: numbers of a cluster that was restored, and lost again, come again", property: "S3: a late command of a lost cluster has no effect",
			file: "fsm/past.go", old: "numbersLost * uint64(epoch-s.epoch)", new: "uint64(numbersLost)",
			pkg: machine, test: "TestPastOfSeveralClusters",
		},
		{
			name: "backup: a lock counts for as long as it had left", property: "S27: after a restore nothing is granted that somebody may hold",
			file: "fsm/past.go", old: "max(longest, g.span, s.spanTo(g.until))", new: "max(longest, s.spanTo(g.until))",
			pkg: machine, test: "TestPastHolds",
		},
	}
}

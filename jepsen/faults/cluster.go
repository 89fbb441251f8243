package main

// clusterFaults are faults in replication, and in how a cluster is formed.
func clusterFaults() []fault {
	const pkg = "./cluster"
	return []fault{
		{
			name: "node: after an election, time begins again at the last entry", property: "an election does not prolong a lock",
			file: "cluster/arrivals.go", old: "n.heard.Store(&", new: "_ = (&",
			pkg: pkg, test: "TestTimeGoesOnInAnIdleCluster",
		},
		{
			name: "node: commands that the leader refused are not sent again at once", property: "S3: a command takes effect exactly once",
			file: "cluster/internal/forward/link.go", old: "if l.refused.Swap(false) {", new: "if l.refused.Swap(false) && false {",
			pkg: "./cluster/internal/forward", test: "TestLinkSendsAgain",
		},
		{
			name: "node: answers are not looked up in an installed snapshot", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/forward/answer.go", old: "p.fromSnapshot(at, lookup)", new: "_ = p.fromSnapshot",
			pkg: "./cluster/internal/forward", test: "TestInstalledSnapshotSendsAgain",
		},
		{
			name: "node: commands are not sent again after a snapshot is installed", property: "S3: a command takes effect exactly once (X7)",
			file: "cluster/internal/forward/answer.go", old: "p.resend(snapshotInstalled)", new: "_ = p.resend",
			pkg: "./cluster/internal/forward", test: "TestInstalledSnapshotSendsAgain",
		},
		{
			name: "node: losses in an installed snapshot are not reported", property: "S9: a loss is reported until it is acknowledged",
			file: "cluster/internal/machine/snapshot.go", old: "m.Subs.restored(m)", new: "_ = m.Subs.restored",
			pkg: pkg, test: "TestLossIsReportedAfterAttach",
		},
		{
			name: "node: acquires are answered from an installed snapshot", property: "S8: a client gives up a lock before another can get it",
			file: "cluster/internal/forward/answer.go", old: "case w.op == fsm.OpAcquire:", new: "case w.op == 0:",
			pkg: "./cluster/internal/forward", test: "TestInstalledSnapshotSendsAgain",
		},
		{
			name: "node: commands are not sent again on a new stream to the leader", property: "S3: a command takes effect exactly once (X8)",
			file: "cluster/internal/forward/resend.go", old: "p.resend(routeChanged)", new: "_ = routeChanged",
			pkg: pkg, test: "TestSentAgainOnANewStream",
		},
		{
			name: "node: a single unanswered command is never sent again", property: "S3: a command takes effect exactly once (X8)",
			file: "cluster/internal/forward/link.go", old: "why := answerOverdue\n\t\tif l.refused", new: "why := answerOverdue\n\t\tif len(l.Pending.byKey) == 1 {\n\t\t\tcontinue\n\t\t}\n\t\tif l.refused",
			pkg: "./cluster/internal/forward", test: "TestLinkSendsAgainWhatIsLost",
		},
		{
			name: "node: a follower ignores the outcomes that the leader sends", property: "a follower answers as quickly as the leader",
			file: "cluster/internal/forward/link.go", old: "l.Pending.fromLeader(l.outcomes, l.tags, &l.answers)", new: "_ = l.Pending.fromLeader",
			pkg: "./cluster/internal/forward", test: "TestLinkTakesOutcomes",
		},
		{
			name: "node: heartbeats bypass raft's main loop", property: "S1: all nodes apply the same commands in order (raft#695)",
			file: "cluster/internal/rafttransport/transport.go", old: "SetHeartbeatHandler(", new: "setNoHeartbeatHandler(",
			pkg: "./cluster/internal/rafttransport", test: "TestHeartbeatsGoThroughTheMainLoop",
		},
		{
			name: "node: a snapshot install answers heartbeats of other terms", property: "S1: all nodes apply the same commands in order (raft#695)",
			file: "cluster/internal/rafttransport/writing.go", old: "q.Term == w.term && ", new: "",
			pkg: "./cluster/internal/rafttransport", test: "TestWhoseHeartbeatsAreAnswered",
		},
		{
			name: "node: a snapshot install answers heartbeats of other leaders", property: "S1: all nodes apply the same commands in order (raft#695)",
			file: "cluster/internal/rafttransport/writing.go", old: "bytes.Equal(q.ID, w.id)", new: "bytes.Equal(q.ID, q.ID)",
			pkg: "./cluster/internal/rafttransport", test: "TestWhoseHeartbeatsAreAnswered",
		},
		{
			name: "node: heartbeats during a snapshot install confirm the leader", property: "S11: a read shows every change acknowledged before it",
			file: "cluster/internal/rafttransport/writing.go", old: "{Term: w.term}", new: "{Term: w.term, Success: true}",
			pkg: "./cluster/internal/rafttransport", test: "TestHeartbeatsWhileASnapshotIsInstalled",
		},
		{
			name: "node: it answers no heartbeats during a snapshot install", property: "a leader in contact with a majority stays the leader",
			file: "cluster/internal/rafttransport/install.go", old: "if !leader.answer(rpc) {", new: "if _ = leader; true {",
			pkg: pkg, test: "TestLeaderStaysWhileAFollowerInstallsASnapshot",
		},
		{
			name: "node: it waits for ever for a snapshot from a vanished leader", property: "a majority elects a leader",
			file: "cluster/internal/rafttransport/install.go", old: "r.layer.closeStreams(func(s *raftStream) bool { return s.peer == r.leader })", new: "",
			pkg: "./cluster/internal/rafttransport", test: "TestSnapshotOfALeaderThatVanishes",
		},
		{
			name: "node: a client gets events before its attach is applied", property: "a client gets missed events first, and in order",
			file: "cluster/internal/machine/subscriptions.go", old: "\ts.attaching[attach] = sub\n", new: "\ts.attaching[attach] = sub\n\ts.beginLocked(sub)\n",
			pkg: "./cluster/internal/machine", test: "TestAttachGetsEventsInOrder",
		},
		{
			name: "node: the directory is not flushed after a file is replaced", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/datadir/durable.go", old: "return RetryDescriptors(DescriptorTimeout, func() error { return raftlog.SyncDir(filepath.Dir(path)) })", new: "return nil",
			pkg: "./cluster/internal/datadir", test: "TestWriteDurablyFlushesTheName",
		},
		{
			name: "node: an attach ends all other subscriptions of the session", property: "S9: a loss is reported until it is acknowledged",
			file: "cluster/internal/machine/subscriptions.go", old: "all != nil && all.incarnation < sub.incarnation", new: "all != nil",
			pkg: pkg, test: "TestBackend$",
		},
		{
			name: "node: it stops before it has answered its pending commands", property: "clients do not notice when a node stops",
			file: "cluster/stop.go", old: "n.pending.Drain(ctx, errStopping, n.done); left > 0", new: "0; left > 0",
			pkg: pkg, test: "TestStopAnswersPendingCommands",
		},
		{
			name: "founder: a node with a wiped disk is added as the one that promised", property: "S12: a cluster is formed once, by the nodes that promised to join",
			file: "cluster/internal/bootstrap/formation.go", old: "case as != f.self.Ref:", new: "case as == (member.Ref{}) && as != f.self.Ref:",
			pkg: "./cluster/internal/bootstrap", test: "TestFormationAdmit|TestWipedFoundingNodeIsNotAdmitted",
		},
		{
			name: "founder: a member counts as added before that is committed", property: "S12: a cluster is formed once, by the nodes that promised to join",
			file: "cluster/internal/bootstrap/driver_found.go", old: "err := d.AddFounder(ctx, p); err != nil {", new: "err := d.AddFounder(ctx, p); err != nil && !d.Hooks.Member(p.Ref) {",
			pkg: "./cluster/internal/bootstrap", test: "TestFounderWaitsForCommittedMembers",
		},
		{
			name: "node: it trusts the instance number that a peer announces", property: "a copy of a node is refused",
			file: "cluster/internal/peers/check.go", old: "announced.Ref = member.RefOf(c.Peer)", new: "_ = member.RefOf(c.Peer)",
			pkg: "./cluster/internal/peers", test: "TestAnnouncementIsOfTheHandshake",
		},
		{
			name: "handshake: a peer of another cluster is admitted", property: "S12: nodes never form two clusters instead of one",
			file: "transport/handshake.go", old: "if err := sameCluster(me, peer); err != nil {", new: "if err := sameCluster(me, me); err != nil {",
			pkg: "./transport", test: "TestRefused",
		},
		{
			name: "handshake: the dialler does not compare clusters", property: "S12: nodes never form two clusters instead of one",
			file: "transport/handshake.go", old: "return v.identity, sameCluster(me, v.identity)", new: "return v.identity, nil",
			pkg: "./transport", test: "TestAdmittedByAnotherCluster",
		},
		{
			name: "founder: half of the founders counts as a majority", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/datadir/identity.go", old: "added > len(s.ToAdd)/2", new: "added >= (len(s.ToAdd)+1)/2",
			pkg: "./cluster/internal/datadir", test: "TestFormed",
		},
		{
			name: "node: a command handed to a stream counts as never sent", property: "a command is reported as not sent only if that is certain",
			file: "cluster/internal/forward/pending.go", old: "w.sent, w.sentAt = true, p.now()", new: "w.sentAt = p.now()",
			pkg: "./cluster/internal/forward", test: "TestSentCommandIsUnknown",
		},
		{
			name: "node: a client is told the place in the queue that it had before", property: "an answer has the effects of what was answered before it",
			file: "cluster/internal/forward/answer.go", old: "if at <= w.after {", new: "if at <= w.after && o.Result.Status != fsm.StatusQueued {",
			pkg: "./cluster/internal/forward", test: "TestRepeatIsNotAnsweredByAnEarlierCopy",
		},
		{
			name: "node: an open that is repeated gets a session that has ended", property: "an answer has the effects of what was answered before it",
			file: "cluster/internal/forward/answer.go", old: "if at <= w.after {", new: "if at <= w.after && o.Result.Status == fsm.StatusQueued {",
			pkg: "./cluster/internal/forward", test: "TestRepeatIsNotAnsweredByAnEarlierCopy",
		},
		{
			name: "node: the leader's answer to an earlier copy counts", property: "an answer has the effects of what was answered before it",
			file: "cluster/internal/forward/answer.go", old: "at > 0 && at <= max(w.after, p.applied)", new: "false && at > 0",
			pkg: "./cluster/internal/forward", test: "TestRepeatIsNotAnsweredByAnEarlierCopy",
		},
		{
			name: "node: the leader's answer to an earlier copy counts if that is applied", property: "an answer has the effects of what was answered before it",
			file: "cluster/internal/forward/answer.go", old: "at <= max(w.after, p.applied)", new: "at <= w.after",
			pkg: "./cluster/internal/forward", test: "TestLeaderAnswersWhatIsApplied",
		},
		{
			name: "node: a command sent by a second caller counts as never sent", property: "a command is reported as not sent only if that is certain",
			file: "cluster/internal/forward/pending.go", old: "w.sent = w.sent || to != nil", new: "_ = to",
			pkg: "./cluster/internal/forward", test: "TestSentCommandIsUnknown",
		},
		{
			name: "node: a command sent once there is a leader counts as never sent", property: "a command is reported as not sent only if that is certain",
			file: "cluster/internal/forward/resend.go", old: "w.sent, w.sentAt = true, now", new: "w.sentAt = now",
			pkg: "./cluster/internal/forward", test: "TestSentCommandIsUnknown",
		},
		{
			name: "node: a file is replaced before the new content is flushed", property: "S12: nodes never form two clusters instead of one",
			file: "cluster/internal/datadir/durable.go", old: "return file.Sync()", new: "return nil",
			pkg: "./cluster/internal/datadir", test: "TestWriteDurablyFlushes",
		},
		{
			name: "handshake: a proof does not cover the role", property: "a peer without the key is not admitted",
			file: "transport/handshake.go", old: "mac.Write([]byte(role))", new: "mac.Write([]byte(role[:0]))",
			pkg: "./transport", test: "TestProofCoversRoleAndPartBoundaries",
		},
		{
			name: "handshake: a proof does not cover the sizes of messages", property: "a peer without the key is not admitted",
			file: "transport/handshake.go", old: "mac.Write([]byte{byte(size), byte(size >> 8)})", new: "_ = size",
			pkg: "./transport", test: "TestProofCoversRoleAndPartBoundaries",
		},
		{
			name: "gossip: compressed messages reach the gossip library", property: "a small message from a stranger uses little memory",
			file: "cluster/internal/gossip/filter.go", old: "case b[0] == gossipCompressed:", new: "case len(b) > 1<<20:",
			pkg: "./cluster/internal/gossip", test: "TestGossipFilter",
		},
		{
			name: "gossip: a new node does not use the addresses that gossip finds", property: "one live address is enough to find the other nodes",
			file: "cluster/internal/bootstrap/driver_ask.go", old: "d.formation.addHints(d.now(), d.Hints())", new: "_ = d.Hints",
			pkg: "./cluster/internal/bootstrap", test: "TestDriverUsesGossip",
		},
		{
			name: "node: a log that contradicts an installed snapshot is kept", property: "S1: all nodes have the same state",
			file: "cluster/internal/storage/logstore.go", old: "if entry.Term == snapshot.Term {", new: "if true {",
			pkg: "./cluster/internal/storage", test: "TestStorageReconcilesLogAndSnapshot",
		},
		{
			name: "node: Raft keeps old entries when it installs a snapshot, which leaves a gap in the log", property: "a node continues after it has installed a snapshot",
			file: "cluster/internal/storage/failstop.go", old: "return f.log.IsMonotonic()", new: "return false",
			pkg: pkg, test: "TestHasEntry",
		},
		{
			name: "node: an older snapshot silently replaces a damaged one", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/logstore.go", old: "err := checkSnapshot(snaps, snapshot.ID); err != nil", new: "err := error(nil); err != nil",
			pkg: "./cluster/internal/storage", test: "TestStorageRefusesADamagedSnapshot",
		},
		{
			name: "node: a snapshot's meta.json is not checked against its content", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/snapshot_label.go", old: "if !bytes.Equal(got, want) {", new: "if false {",
			pkg: "./cluster/internal/storage", test: "TestDamagedMetaIsRefused",
		},
		{
			name: "node: a missing old snapshot counts as a disk failure", property: "a healthy node does not stop",
			file: "cluster/internal/storage/snapshots.go", old: "runs && !errors.Is(err, fs.ErrNotExist) {", new: "runs {",
			pkg: "./cluster/internal/storage", test: "TestRemovedSnapshotIsNoDamage",
		},
		{
			name: "node: a damaged snapshot is accepted though the log cannot replace it", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/logstore.go", old: "if first <= fallbackIndex(list)+1 {", new: "if true {",
			pkg: "./cluster/internal/storage", test: "TestStorageRefusesADamagedSnapshotBeforeAGap",
		},
		{
			name: "node: a pause of the process counts as a hanging disk", property: "a healthy node does not stop",
			file: "cluster/internal/storage/watchdog.go", old: "late := !w.stopped && w.ticks == watchdogTicks", new: "late := !w.stopped",
			pkg: "./cluster/internal/storage", test: "TestStoppedProcessIsNoHangingDisk",
		},
		{
			name: "node: a write without free file descriptors counts as a disk failure", property: "a healthy node does not stop",
			file: "cluster/internal/storage/failstop.go", old: "datadir.RetryDescriptors(f.writeTimeout*3/4, op)", new: "datadir.RetryDescriptors(0, op)",
			pkg: "./cluster/internal/storage", test: "TestWritesWaitForDescriptors",
		},
		{
			name: "node: opening a file is not retried when descriptors run out", property: "a healthy node does not stop",
			file: "cluster/internal/datadir/durable.go", old: "waited < timeout && raftlog", new: "waited < 0 && raftlog",
			pkg: "./cluster/internal/storage", test: "TestFilesWaitForDescriptors",
		},
		{
			name: "node: a failed snapshot keeps its disk space", property: "failed snapshots do not fill the disk",
			file: "cluster/internal/storage/snapshots.go", old: "_ = p.content.Truncate(0)", new: "_ = p.content",
			pkg: "./cluster/internal/storage", test: "TestFailedSnapshotLeavesNothing",
		},
		{
			name: "node: the directory of a failed snapshot is not removed", property: "failed snapshots do not fill the disk",
			file: "cluster/internal/storage/snapshots.go", old: "return os.RemoveAll(p.dir)", new: "return nil",
			pkg: "./cluster/internal/storage", test: "TestFailedSnapshotLeavesNothing",
		},
		{
			name: "node: a stopped disk watchdog continues to run", property: "a healthy node does not stop",
			file: "cluster/internal/storage/watchdog.go", old: "if !w.stopped && !late {", new: "if !late {",
			pkg: "./cluster/internal/storage", test: "TestStoppedWatchdogDoesNotExpire",
		},
		{
			name: "node: it accepts a data directory with other files in it", property: "a node never uses a directory that is not its own",
			file: "cluster/internal/datadir/durable.go", old: "default:\n\t\t\tother = name", new: "default:\n\t\t\tother = \"\"",
			pkg: "./cluster/internal/datadir", test: "TestDirectoryWithOtherFilesIsRefused",
		},
		{
			name: "node: a vote is answered before it is on the disk", property: "S1: only a node with all acknowledged entries becomes the leader",
			file: "cluster/internal/storage/vote.go", old: "return v.save()", new: "return nil",
			pkg: "./cluster/internal/storage", test: "TestVoteIsWrittenOnce",
		},
		{
			name: "node: it ignores a newest snapshot that has no meta.json", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/snapshots.go", old: "list[0].ID != names[0].id {", new: "false {",
			pkg: "./cluster/internal/storage", test: "TestStorageRefusesASnapshotThatIsNotListed",
		},
		{
			name: "node: it starts although its snapshot directory is missing", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/snapshots.go", old: "errors.Is(err, fs.ErrNotExist) && identity.InUse() {", new: "errors.Is(err, fs.ErrNotExist) && false {",
			pkg: "./cluster/internal/storage", test: "TestStorageRefusesPartOfADirectory",
		},
		{
			name: "node: it relies on a promise that may not be on the disk yet", property: "S12: nodes never form two clusters instead of one",
			file: "cluster/internal/datadir/identity.go", old: "if err := i.syncDir(); err != nil {", new: "if err := error(nil); err != nil {",
			pkg: "./cluster/internal/datadir", test: "TestIdentityIsDurableWhenRead",
		},
		{
			name: "node: a command that two callers have sent is withdrawn for one", property: "S17: a command refused because of overload has no effect",
			file: "cluster/internal/forward/withdraw.go", old: "if w.shared || w.callers", new: "if w.callers",
			pkg: "./cluster/internal/forward", test: "TestSharedCommandIsNotRetracted",
		},
		{
			name: "feed: a reader that is too slow misses changes without an error", property: "a reader of changes misses none, or gets an error",
			file: "lockapi/backend/feed/follower.go", old: "if r.at < f.first {", new: "if r.at = max(r.at, f.first); false {",
			pkg: "./lockapi/backend/feed", test: "TestTooLate",
		},
		{
			name: "feed: a reader is not told that a snapshot was installed", property: "a reader of changes misses none, or gets an error",
			file: "cluster/internal/machine/snapshot.go", old: "m.Changes.Reset(m.state.Applied())", new: "_ = m.Changes.Reset",
			pkg: "./cluster/internal/machine", test: "TestChangesOfAnInstalledState",
		},
		{
			name: "raft: a late copy of an old snapshot is installed again", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/rafttransport/install.go", old: "if t.layer.HasEntry(", new: "if false && t.layer.HasEntry(",
			pkg: "./cluster/internal/rafttransport", test: "TestDuplicateSnapshot",
		},
		{
			name: "raft: entries that a snapshot contains count as missing", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/storage/storage.go", old: "return index <= s.SnapshotIndex()", new: "return false",
			pkg: "./cluster", test: "TestHasEntry",
		},
		{
			name: "raft: requests that wait for a snapshot install are reordered", property: "S4: an acknowledged command is not lost",
			file: "cluster/internal/rafttransport/install.go", old: "waiting = append(waiting, t.install(snapshot, rpc)...)",
			new: "waiting = append(t.install(snapshot, rpc), waiting...)", pkg: "./cluster/internal/rafttransport", test: "TestRequestsKeepTheirOrder",
		},
		{
			name: "forward: a node that does not lead refuses commands for good", property: "S3: a command takes effect at most once",
			file: "cluster/internal/forward/server.go", old: "if !f.Propose(s, nil) {", new: "if false {",
			pkg: "./cluster/internal/forward", test: "TestOnlyTheLeaderAnswersMalformedCommands",
		},
		{
			name: "node: of several listeners of an earlier process one is ended", property: "a process that was replaced learns it",
			file: "cluster/internal/machine/subscriptions.go", old: "\t\tfor sub := range all.subs {\n\t\t\ts.removeLocked(sub)\n", new: "\t\tfor sub := range all.subs {\n\t\t\ts.removeLocked(sub)\n\t\t\tbreak\n",
			pkg: "./cluster/internal/machine", test: "TestResumeEndsEarlierIncarnations",
		},
		{
			name: "storage: a lost vote is made anew", property: "S22: a member votes once in a term",
			file: "cluster/internal/storage/vote_file.go", old: "if identity.InUse() {", new: "if identity.InUse() && false {",
			pkg: "./cluster/internal/storage", test: "TestStorageRefusesPartOfADirectory",
		},
	}
}

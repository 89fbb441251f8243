package jepsen_test

import (
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/faults/overlay"
)

// A plantedFault is a small wrong change of lockd, and the workload that must detect
// it. It is in one build for one test, and never in the source tree.
type plantedFault struct {
	name string
	overlay.Change
	workload string
	faults   string        // regexp of the rig's faults; "": a cluster on loopback without faults
	clients  bool          // plant it in the clients, not in the nodes
	patience time.Duration // the clients' --patience; 0: the default of the test
	paused   bool          // the clients are two processes, of which one is paused now and then
}

// TestPlantedFaultsMatchCode: what is to be changed is in the source, and compiles, so that a change of the
// code is noticed before "make faults WITH=jepsen" has run for half an hour.
func TestPlantedFaultsMatchCode(t *testing.T) {
	all := slices.Concat(plantedFaults(), localPlanted())
	changes := make([]overlay.Change, len(all))
	for i, f := range all {
		changes[i] = f.Change
	}
	schemata, err := overlay.NewSchemata("..", changes)
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range all {
		if err := schemata.Errors[i]; err != nil {
			t.Errorf("%s: %v", f.name, err)
		}
	}
}

// plantedFaults are the faults that the suite must detect.
func plantedFaults() []plantedFault {
	return slices.Concat(grantsPlanted(), releasesPlanted(), snapshotsPlanted(), clusterPlanted(), clientsPlanted(), valuesPlanted(), placesPlanted())
}

// grantsPlanted are about who is granted what, and in which order.
func grantsPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "a semaphore has one permit more", workload: "semaphore",
			Change: overlay.Change{
				File: "fsm/lock.go", Old: "return uint64(l.taken)+uint64(permits) <= uint64(limit)",
				New: "return uint64(l.taken)+uint64(permits) <= uint64(limit)+1",
			},
		},
		{
			name: "a reader is let in beside a writer", workload: "rwlock",
			Change: overlay.Change{File: "fsm/lock.go", Old: "return l.mode != Exclusive", New: "return true"},
		},
		{
			name: "a writer is let in beside readers", workload: "rwlock",
			Change: overlay.Change{
				File: "fsm/lock.go", Old: "default:\n\t\treturn l.holds == 0", New: "default:\n\t\treturn l.mode != Exclusive",
			},
		},
		{
			name: "whoever comes need not stand behind those who wait", workload: "rwlock",
			Change: overlay.Change{
				File: "fsm/acquire.go", Old: "return l.fits(w.Mode, w.Permits, w.Limit) && !s.overtakes(l, r), Result{}",
				New: "return l.fits(w.Mode, w.Permits, w.Limit), Result{}",
			},
		},
		{
			name: "the last in line is granted first", workload: "mutex",
			Change: overlay.Change{File: "fsm/wait.go", Old: "r.keptOwner(), s.lastWaiter", New: "r.keptOwner(), 1<<40 - s.lastWaiter"},
		},
		{
			name: "two owners of one session are one", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/holders.go", Old: "return a.session == b.session && a.kind == b.kind && a.owner == b.owner", New: "return a.session == b.session",
			},
		},
		{
			name: "an acquire of several names that waits looks at the first only", workload: "all",
			Change: overlay.Change{
				File: "fsm/acquire.go", Old: "\tfor i := range w.wants {\n\t\twant := &w.wants[i]\n",
				New: "\tfor i := range w.wants[:1] {\n\t\twant := &w.wants[i]\n",
			},
		},
		{
			name: "of several names the second's token is told for the first", workload: "all",
			Change: overlay.Change{File: "fsm/grant.go", Old: "\t\tif i == 0 {\n\t\t\tresult.Token", New: "\t\tif i == len(wants)-1 {\n\t\t\tresult.Token"},
		},
		{
			name: "tokens repeat", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/numbering.go", Old: "\t\ts.lastToken++ //", New: "\t\ts.lastToken = max(1, s.lastToken+uint64(s.lastGrant%2)) //",
			},
		},
	}
}

// valuesPlanted are about the locks of Redis clients.
func valuesPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "a Redis client deletes the lock of another", workload: "resp",
			Change: overlay.Change{File: "fsm/write.go", Old: "g == nil || g.token != w.Token || ", New: "g == nil || "},
		},
		{
			name: "SET NX takes a lock that another Redis client has", workload: "resp",
			Change: overlay.Change{File: "fsm/write.go", Old: "l.holds > 0 || ", New: ""},
		},
	}
}

// placesPlanted are about the locks of etcd's clients.
func placesPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "a client of etcd does not see native holders", workload: "etcd",
			Change: overlay.Change{File: "fsm/placeholder.go", Old: "return l.shown && (h.kind", New: "return l.shown && l.waiting > 1<<30 && (h.kind"},
		},
		{
			name: "a lease that is kept alive ends all the same", workload: "etcd",
			Change: overlay.Change{File: "fsm/keyspace/lease.go", Old: "later.End = end\n", New: "later.End = l.End\n"},
		},
	}
}

// releasesPlanted are about releases, and the ends of waits and sessions.
func releasesPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "a release of several names frees the first only", workload: "all",
			Change: overlay.Change{
				File: "fsm/grant.go", Old: "\tfor _, row := range rows {\n\t\ts.noteGrant(ChangeEnded, row, why)",
				New: "\tfor _, row := range rows[:1] {\n\t\ts.noteGrant(ChangeEnded, row, why)",
			},
		},
		{
			name: "a release frees whatever its session has held longest", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/grant.go", Old: "rows := s.entitled(to.id, c.Grant, c.Proof)\n",
				New: "all := s.grantsOf(to.id)\n\tif len(all) == 0 {\n\t\treturn nil, Result{Status: StatusNotHeld}\n\t}\n\trows := s.namesOf(to.id, all[0].id)\n",
			},
		},
		{
			name: "anybody may release a grant", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/grant.go", Old: "rows := s.entitled(to.id, c.Grant, c.Proof)\n",
				New: "rows := s.namesOf(to.id, c.Grant)\n\ts.sessions.Ascend(func(other *session) bool {\n\t\tif len(rows) == 0 {\n\t\t\trows = s.namesOf(other.id, c.Grant)\n\t\t}\n\t\treturn true\n\t})\n",
			},
		},
		{
			name: "one release ends a hold that was entered twice", workload: "mutex",
			Change: overlay.Change{File: "fsm/grant.go", Old: "case other == nil:", New: "case other == nil || true:"},
		},
		{
			name: "how often an owner has entered is not counted", workload: "mutex",
			Change: overlay.Change{File: "fsm/grant.go", Old: "result.Token, result.Count = g.token, g.depth()", New: "result.Token, result.Count = g.token, min(g.depth(), 1)"},
		},
		{
			name: "renewals do not count after a while", workload: "mutex",
			Change: overlay.Change{File: "fsm/session.go", Old: "deadline > ss.deadline {", New: "deadline > ss.deadline && ss.lastSeq < 8 {"},
		},
		{
			name: "what a session held outlives it", workload: "mutex",
			Change: overlay.Change{File: "fsm/ending.go", Old: "done = s.endGrants(e)", New: "done = true"},
		},
		{
			name: "sessions never expire", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/expire.go", Old: "s.endSession(s.session(t.session), StatusSessionGone)", New: "s.moveDeadline(s.session(t.session))",
			},
		},
		{
			name: "whoever is next in line is not woken", workload: "mutex",
			Change: overlay.Change{File: "fsm/grant.go", Old: "s.updateReentries(l, row.holder())\n\t\t\ts.wakeQueue(l.name)\n", New: "s.updateReentries(l, row.holder())\n"},
		},
		{
			name: "a wait whose time is up is granted all the same", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/expire.go", Old: "\t\ts.refuseWaiter(w, why)",
				New: "\t\ts.timers.remove(w.timer)\n\t\tw.timer = nil\n\t\ts.endWait(w, Result{Status: why})",
			},
		},
		{
			name: "a wait that is withdrawn stays in the queue", workload: "mutex",
			Change: overlay.Change{File: "fsm/abandon.go", Old: "\t\ts.withdraw(w, StatusAbandoned)\n\t\ts.wakeQueues(w)\n", New: "\t\ts.wakeQueues(w)\n"},
		},
		{
			name: "an acquire that comes after it was withdrawn is done", workload: "mutex",
			Change: overlay.Change{File: "fsm/abandon.go", Old: "if !ss.isSettled(target) {\n\t\ts.keep(", New: "if target > ss.lastSeq {\n\t\ts.keep("},
		},
		{
			name: "of a semaphore's permits one comes back", workload: "semaphore",
			// The hold stays counted, too: a semaphore without holds grants whatever has leaked.
			Change: overlay.Change{
				File: "fsm/lock.go", Old: "l.holds--\n\tl.taken -= permits",
				New: "if permits <= 1 {\n\t\tl.holds--\n\t}\n\tl.taken -= min(1, permits)",
			},
		},
		{
			name: "replicas free several names in orders of their own", workload: "all",
			Change: overlay.Change{
				File: "fsm/grant.go", Old: "\tfor _, row := range rows {\n\t\ts.noteGrant(ChangeEnded, row, why)",
				New: "\tall := map[string]*grant{}\n\tfor _, row := range rows {\n\t\tall[row.name] = row\n\t}\n\tfor _, row := range all {\n\t\ts.noteGrant(ChangeEnded, row, why)",
			},
		},
	}
}

// snapshotsPlanted are about remembered answers, and what a snapshot has to keep.
func snapshotsPlanted() []plantedFault {
	const restarts = "kill all|kill a follower|restart one"
	return []plantedFault{
		{
			name: "a command that comes twice is done twice", workload: "mutex",
			Change: overlay.Change{
				File: "fsm/window.go", Old: "if a := ss.window.get(seq); a != nil && seq >= ss.mark {",
				New: "if a := ss.window.get(seq); a != nil && seq < ss.mark {",
			},
		},
		{
			name: "an acquire that waits and comes twice waits twice", workload: "mutex",
			Change: overlay.Change{File: "fsm/window.go", Old: "if seq > ss.lastSeq {", New: "if seq > ss.lastSeq || s.waiter(ss.id, seq) != nil {"},
		},
		{
			name: "remembered answers are not in the snapshot", workload: "mixed",
			faults: "snapshots all the time|packets is lost|clients' connections are reset",
			Change: overlay.Change{File: "fsm/snapshot.go", Old: "kept, size := w.kept(mark), w.size()", New: "kept, size := w.kept(mark)[:0], w.size()"},
		},
		{
			name: "the queue is not in the snapshot", workload: "mixed", faults: restarts,
			Change: overlay.Change{
				File: "fsm/snapshot.go", Old: "writeAll(sw, recordWaiter, v.parked.Ascend, codeWaiter)", New: "_ = codeWaiter",
			},
		},
		{
			name: "what is held is not in the snapshot", workload: "mixed", faults: restarts,
			Change: overlay.Change{
				File: "fsm/snapshot.go", Old: "writeAll(sw, recordGrant, v.grants.Ascend, codeGrant)", New: "_ = codeGrant",
			},
		},
		{
			name: "tokens begin again after a restart", workload: "mixed", faults: restarts,
			Change: overlay.Change{
				File: "fsm/restore.go", Old: "codeContent(x, &s.content)\n", New: "codeContent(x, &s.content)\n\t\ts.lastToken = 0\n",
			},
		},
	}
}

// clusterPlanted are about the log, the leader's clock, and reads.
func clusterPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "an append is acknowledged before it is flushed", workload: "mixed", faults: "power fails everywhere",
			Change: overlay.Change{File: "cluster/raftlog/flush_linux.go", Old: "err := unix.Fdatasync(int(file.Fd()));", New: "err := error(nil);"},
		},
		{
			name: "a replaced node still votes with its old disk", workload: "mutex", faults: "comes back with its old disk",
			Change: overlay.Change{
				File: "cluster/internal/member/place.go", Old: "{ return p.Ref == who }", New: "{ return p.ID == who.ID }",
			},
		},
		{
			name: "a read is answered by what the node has applied", workload: "mutex", faults: "cut .* off",
			Change: overlay.Change{
				File: "cluster/inspect.go", Old: "n.readState(ctx, q.Stale)", New: "n.machine.View(), error(nil)",
			},
		},
		{
			name: "the leader's time runs half as fast again", workload: "mutex",
			Change: overlay.Change{
				File: "cluster/internal/leader/clock.go", Old: "c.time = c.time.Add(fsm.Duration(counted))", New: "c.time = c.time.Add(fsm.Duration(counted * 3 / 2))",
			},
		},
		{
			name: "a new leader's time begins a second late", workload: "mutex", faults: "stop the leader|kill the leader",
			Change: overlay.Change{
				File: "cluster/internal/leader/clock.go", Old: "return clock{time: base,", New: "return clock{time: base.Add(1e9),",
			},
		},
	}
}

// clientsPlanted are about the code between an application and the nodes.
func clientsPlanted() []plantedFault {
	return []plantedFault{
		{
			name: "a read over gRPC may be stale though nobody said so", workload: "mutex", faults: "cut .* off",
			Change: overlay.Change{File: "transport/wire/view.go", Old: "Stale: r.GetStale(),", New: "Stale: true || r.GetStale(),"},
		},
		{
			name: "what may have been done is told to have failed", workload: "mutex", patience: 5 * time.Millisecond, clients: true,
			Change: overlay.Change{File: "lockapi/remote/call.go", Old: "case mayHaveEffect:", New: "case mayHaveEffect && overload != nil:"},
		},
		{
			name: "the engine never stops believing", workload: "engine", clients: true, paused: true,
			Change: overlay.Change{File: "lockapi/lapse.go", Old: "if s.held > 0 && now >= s.belief.sessionUntil() {", New: "if s.held < 0 {"},
		},
		{
			name: "a renewal counts from its answer", workload: "engine", clients: true, paused: true,
			Change: overlay.Change{File: "lockapi/renew.go", Old: "s.credit(sent, s.now(), r)", New: "s.credit(s.now(), s.now(), r)"},
		},
	}
}

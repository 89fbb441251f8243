package main

// localFaults are faults in the backend for host-local locks.
func localFaults() []fault {
	const local = "./lockapi/local"
	return []fault{
		{
			name: "local: a cleaner of /tmp may remove files that are in use", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/directory.go", old: "case used && tryFlock(d, unix.LOCK_SH):", new: "case used:",
			pkg: local, test: "TestCleanersSkipWhatIsUsed",
		},
		{
			name: "local: the files of a lock in use look old", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/backend.go", old: "\t\tb.control.touch()\n", new: "",
			pkg: local, test: "TestUsedFilesLookYoung",
		},
		{
			name: "local: deleted files are made anew while somebody holds a lock", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/directory.go", old: "(tryFlock(d, unix.LOCK_EX) ||", new: "(d != nil ||",
			pkg: local, test: "TestPartOfUsedDirectory",
		},
		{
			name: "local: a directory without its log is refused for ever", property: "a passing failure loses no lock",
			file: "lockapi/local/control.go", old: "if !known || !c.logged() {", new: "if !known {",
			pkg: local, test: "TestPartOfUnusedDirectory",
		},
		{
			name: "local: an idle process keeps others from making deleted files anew", property: "every call ends",
			file: "lockapi/local/directory.go", old: " || unchanged(d, lossNoticed)", new: "",
			pkg: local, test: "TestIdleUserOfDeletedFiles",
		},
		{
			name: "local: each process that waits asks the kernel about every other", property: "waits cost in proportion to their number",
			file: "lockapi/local/watch.go", old: "now.Sub(fsm.Instant(b.control.deaths.Load())) >= fsm.Duration(deathCheck)", new: "now > 0",
			pkg: local, test: "TestOneLooksForDeaths",
		},
		{
			name: "local: run is deaf while it opens a directory", property: "every call ends",
			file: "cmd/lockd/internal/run/run.go", old: "f.openInTime(ctx, signals)", new: "f.Open(ctx)",
			pkg: "./cmd/lockd", test: "TestOpeningStandsStill",
		},
		{
			name: "local: two processes append to the log at the same time", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/order.go", old: "if w.Load() == 0 && w.CompareAndSwap(0, c.me.ticket()) {", new: "if w.Store(c.me.ticket()); true {",
			pkg: local, test: "TestProcessesExcludeEachOther",
		},
		{
			name: "local: a dead process keeps its locks", property: "a process that dies releases its locks at once",
			file: "lockapi/local/commit.go", old: "dead[home] = b.control.dead(home)", new: "dead[home] = false",
			pkg: local, test: "TestDeadProcessReleasesItsLocks",
		},
		{
			name: "local: a process keeps its old state after the log was replaced", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/replica.go", old: "r.state != nil && r.at >= start", new: "r.state != nil",
			pkg: local, test: "TestCompactorWakesLate",
		},
		{
			name: "local: TryAcquire finds the lock of a dead process held", property: "a dead process's locks are released at once",
			file: "lockapi/local/commit.go", old: "dead != nil {", new: "len(dead) > 1e6 {",
			pkg: local, test: "TestTryAcquireAfterADeath",
		},
		{
			name: "local: Close waits for a stopped process", property: "every call ends",
			file: "lockapi/local/order.go", old: "for !c.closing.Load() {", new: "for !c.closing.Load() || true {",
			pkg: local, test: "TestStoppedWriter",
		},
		{
			name: "local: a process catches up while others wait", property: "the order lock is held for a short time",
			file: "lockapi/local/queue.go", old: "b.follow()", new: "",
			pkg: local, test: "TestCatchesUpBefore",
		},
		{
			name: "local: a process that does nothing follows what others do", property: "idle processes cost those who work nothing",
			file: "lockapi/local/watch.go", old: "case used:", new: "case used || holds || b.replica.at != b.looked:",
			pkg: local, test: "TestSleepsWhileOthersWork",
		},
		{
			name: "local: a holder does not notice that the directory was deleted", property: "a lock is lost with its directory",
			file: "lockapi/local/watch.go", old: "idle := !b.holds || b.err != nil", new: "idle := true",
			pkg: local, test: "TestSleepsWhileOthersWork",
		},
		{
			name: "local: a directory is used on after it was deleted", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/backend.go", old: "if !b.control.intact() {\n\t\tb.stop(errDeleted)\n\t} else if", new: "if",
			pkg: local, test: "TestDeletedDirectory",
		},
		{
			name: "local: a directory that is made anew within a second repeats its tokens", property: "S2: tokens always increase (I3)",
			file: "lockapi/local/tokens.go", old: "seconds%unit*tokensOfSecond + rest", new: "seconds%unit*tokensOfSecond + 0*rest",
			pkg: local, test: "TestTokensOfNewDirectories",
		},
		{
			name: "local: tokens after a boot depend on the clock alone", property: "S2: tokens always increase (I3)",
			file: "lockapi/local/tokens.go", old: "max(next, tokenOf(now))", new: "tokenOf(now)",
			pkg: local, test: "TestNextBoot",
		},
		{
			name: "local: a directory of another version is used", property: "damage and other formats are refused",
			file: "lockapi/local/control.go", old: "n > 0 && string(magic)", new: "n > 8 && string(magic)",
			pkg: local, test: "TestOtherFormat",
		},
		{
			name: "local: a flipped bit assigns a session to another process", property: "damage and other formats are refused",
			file: "lockapi/local/tail.go", old: " || binary.LittleEndian.Uint32(b[4:]) != headerSum(b)", new: "",
			pkg: local, test: "TestDamagedLog",
		},
		{
			name: "local: a truncated log kills the process that reads it", property: "damage and other formats are refused",
			file: "lockapi/local/replica.go", old: "SetPanicOnFault(true)", new: "SetPanicOnFault(false)",
			pkg: local, test: "TestTruncatedWhileItIsRead",
		},
		{
			name: "local: a child keeps the locks of its dead parent", property: "a process that dies releases its locks at once",
			file: "lockapi/local/slots.go", old: "return !comparable ||", new: "return !comparable || comparable ||",
			pkg: local, test: "TestInheritedFiles",
		},
		{
			name: "local: a child keeps the locks of a closed backend", property: "Close releases all locks",
			file: "lockapi/local/control.go", old: "\tc.unlockSlot() // a child may have the files open\n", new: "",
			pkg: local, test: "TestCloseWithCopiedFiles",
		},
		{
			name: "local: a lack of file descriptors stops a process for good", property: "a passing failure loses no lock",
			file: "lockapi/local/backend.go", old: "case errors.Is(err, errDamaged), errors.Is(err, errDiverged):", new: "case errors.Is(err, err):",
			pkg: local, test: "TestNoFileDescriptors",
		},
		{
			name: "local: a process that was stopped by damage keeps its locks", property: "what a process has lost is free",
			file: "lockapi/local/backend.go", old: "\t\tb.control.unlockSlot()\n", new: "",
			pkg: local, test: "TestStoppedBackend",
		},
		{
			name: "local: locks of a deleted directory are passed on", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/backend.go", old: " && !errors.Is(why, errDeleted)", new: "",
			pkg: local, test: "TestLocksOfADeletedDirectory",
		},
		{
			name: "local: a process gives back the order lock of another", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/order.go", old: "held&^othersWait == c.me.ticket(); held = w.Load()", new: "held != 0; held = w.Load()",
			pkg: local, test: "TestStoppedBackend",
		},
		{
			name: "local: the order lock does not tell a process from the next one in its slot", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/order.go", old: "w.generation()*ticketSlots |", new: "0*w.generation() |",
			pkg: local, test: "TestSlotOfADeadOwner",
		},
		{
			name: "local: the control file appears before others may open it", property: "every user of a directory can open it",
			file: "lockapi/local/open.go", old: "if file, err = makeShared(unnamed); err != nil {", new: "unnamed = path\n\t\tif file, err = makeShared(unnamed); true {\n\t\t\treturn file, err\n\t\t} else {",
			pkg: local, test: "TestFilesAppearWithTheirRights",
		},
		{
			name: "local: an old log replaces the newest", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/compact.go", old: "next.start <= r.log.start ||", new: "",
			pkg: local, test: "TestCompactorWakesLate",
		},
		{
			name: "local: a full log is written on if there is no room for the next", property: "what fails has no effect, and says why",
			file: "lockapi/local/replica.go", old: "if err := r.replaceLog(); err != nil {", new: "if err := r.replaceLog(); err != nil && r.log == nil {",
			pkg: local, test: "TestNoRoomForTheNextLog",
		},
		{
			name: "local: Close is not noticed during a look at the log", property: "every call ends",
			file: "lockapi/local/watch.go", old: "\t\twait, dead := b.look()\n", new: "\t\ttime.Sleep(time.Millisecond)\n\t\tseen = signal.Load()\n\t\twait, dead := b.look()\n",
			pkg: local, test: "TestCloseAtOnce",
		},
		{
			name: "local: tokens run ahead of the clock with each boot", property: "S2: tokens always increase (I3)",
			file: "lockapi/local/tokens.go", old: "last + tokensUnsaved", new: "last + tokensOfEpoch",
			pkg: local, test: "TestTokensAfterDeletion",
		},
		{
			name: "local: who has missed many events gets a part of them", property: "S6: a lock is handed over at once (I2)",
			file: "lockapi/local/watch.go", old: "Undelivered(id, math.MaxInt)", new: "Undelivered(id, fsm.EventsRepeated+min(0, math.MaxInt))",
			pkg: local, test: "TestManyMissedEvents",
		},
		{
			name: "local: a dead session is ended once for each of its waits", property: "an entry has room for its commands",
			file: "lockapi/local/commit.go", old: "slices.Compact(users)", new: "users",
			pkg: local, test: "TestManyTriesAfterADeath",
		},
		{
			name: "local: users of a deleted directory replace the log of the next", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/compact.go", old: "if !r.control.intact() {", new: "if false {",
			pkg: local, test: "TestReplacedAfterDeletion",
		},
		{
			name: "local: a process does not learn that another has its session", property: "S16: one process uses a session",
			file: "lockapi/local/watch.go", old: "b.readers.EndBefore(id, i)\n", new: "\n",
			pkg: local, test: "TestResumedByAnother",
		},
		{
			name: "local: the next boot does not know the tokens of this one", property: "S2: tokens always increase (I3)",
			file: "lockapi/local/replica.go", old: "	r.control.token.Store(uint64(r.state.LastToken()))\n", new: "",
			pkg: local, test: "TestTokensOfALongBoot",
		},
		{
			name: "local: a process that stood still does not learn that another has its session", property: "S16: one process uses a session",
			file: "lockapi/local/watch.go", old: "b.readers.EndBefore(id, b.replica.state.Incarnation(id))", new: "",
			pkg: local, test: "TestResumeThatWasSkipped",
		},
		{
			name: "local: a process that has skipped records misses the grants in them", property: "no waiter is dropped",
			file: "lockapi/local/replica.go", old: "\tr.restored()\n", new: "",
			pkg: local, test: "TestGrantThatWasSkipped",
		},
		{
			name: "local: whoever loses a lock is woken only after that is in the log", property: "S1: at most one owner holds a lock",
			file: "lockapi/local/watch.go", old: "if home, known := b.replica.homes[id]; known && home != b.control.me {", new: "if home, known := b.replica.homes[id]; known && false {",
			pkg: local, test: "TestLosersAreWokenFirst",
		},
	}
}

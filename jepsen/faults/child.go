package main

import "slices"

// childFaults are in the supervision of a command by `lockd run`. With most of them two
// holders run at one time.
func childFaults() []fault {
	all := slices.Concat(lossFaults(), descendantFaults(), signalFaults(), terminalFaults())
	for i := range all {
		all[i].property = "a command runs only under its lock, and the terminal works as usual"
		all[i].file = "cmd/lockd/internal/child/" + all[i].file
		all[i].pkg = "./cmd/lockd/internal/child"
	}
	return all
}

// lossFaults are in what happens when the lock is lost.
func lossFaults() []fault {
	return []fault{
		{
			name: "run: the command is not killed when its lock has expired",
			file: "supervisor.go",
			old:  "case left <= 0:\n\t\ts.kill()",
			new:  "case left <= 0:",
			test: "TestRunnerKillsPastValidity",
		},
		{
			name: "run: the command outlives its runner",
			file: "process_linux.go",
			old:  "Pdeathsig: syscall.SIGKILL",
			new:  "",
			test: "TestRunnerKilledWithItsGuard",
		},
		{
			name: "run: a renewal postpones the kill after SIGTERM",
			file: "supervisor.go",
			old:  "if s.terminating && s.killAt.Before(until) {",
			new:  "if s.killed() {",
			test: "TestRenewalAfterSIGTERMIsIgnored",
		},
		{
			name: "run: the kill does not move forward when the lock expires earlier",
			file: "supervisor.go",
			old:  "if s.terminating && s.killAt.Before(until) {",
			new:  "if s.terminating {",
			test: "TestKillFollowsEarlierEnd",
		},
		{
			name: "run: a lost lock kills the command only if it already got SIGTERM",
			file: "supervisor.go",
			old:  "lost = nil\n\t\t\ts.kill()",
			new:  "if lost = nil; s.terminating {\n\t\t\t\ts.kill()\n\t\t\t}",
			test: "TestLossKillsAtOnce",
		},
		{
			name: "run: a stopped command resumes without a check of the lock",
			file: "jobcontrol.go",
			old:  "\ts.checkGrant()\n\tif s.killed() {",
			new:  "\tif s.killed() {",
			test: "TestGrantIsCheckedBeforeResume",
		},
		{
			name: "run: background processes survive the loss of the lock",
			file: "supervisor.go",
			old:  "if result.Lost {\n\t\ts.killAll()",
			new:  "if result.Lost {",
			test: "TestLossKillsBackgroundProcesses",
		},
		{
			name: "run: a command that ends after its lock expired counts as successful",
			file: "supervisor.go",
			old:  " || time.Until(s.grant.ValidUntil()) <= 0",
			new:  "",
			test: "TestLossKillsBackgroundProcesses",
		},
	}
}

// descendantFaults are in which processes belong to a command, and stop with it.
func descendantFaults() []fault {
	return []fault{
		{
			name: "run: the runner is suspended, but its command runs on",
			file: "jobcontrol.go",
			old:  "if s.lost() || !s.process.stopAll() {",
			new:  "if s.lost() {",
			test: "TestStopSignals|TestStoppedCommandWritesNothing/no_input",
		},
		{
			name: "run: the runner is suspended though a process refused to stop",
			file: "descendants_linux.go",
			old:  "case running == 0:",
			new:  "case refused > 0, running == 0:",
			test: "TestRefusedStop",
		},
		{
			name: "run: processes in their own process group get no signal",
			file: "descendants_linux.go",
			old:  "belongs := up.parent == self && !p.otherChildren[up.pid] || r.group == p.pid",
			new:  "belongs := r.group == p.pid",
			test: "TestSignalsEndAllProcesses|TestStopSignals",
		},
		{
			name: "run: orphans in their own process group get no signal",
			file: "process_linux.go",
			old:  "unix.PR_SET_CHILD_SUBREAPER, 1",
			new:  "unix.PR_SET_CHILD_SUBREAPER, 0",
			test: "TestSignalsEndAllProcesses",
		},
	}
}

// signalFaults are in what signals end.
func signalFaults() []fault {
	return []fault{
		{
			name: "run: processes that a signalled command leaves behind run on",
			file: "supervisor.go",
			old:  "if !s.lost() && byUser {",
			new:  "if !s.lost() && byUser && had {",
			test: "TestSignalsEndAllProcesses",
		},
		{
			name: "run: processes that ignore the signal are never killed",
			file: "supervisor.go",
			old:  "if left, refused = s.process.killAll(); refused > 0 {",
			new:  "if left, refused = s.process.countAlive(), 0; refused > 0 {",
			test: "TestGraceOfRemainingProcesses",
		},
		{
			name: "run: a kill that was not permitted counts as successful",
			file: "supervisor.go",
			old:  "s.refused = refused > 0",
			new:  "s.refused = refused < 0",
			test: "TestRefusedKill",
		},
		{
			name: "run: there is no warning when a signal cannot be delivered",
			file: "supervisor.go",
			old:  "errors.Is(err, unix.EPERM)",
			new:  "errors.Is(err, unix.EINVAL)",
			test: "TestRefusedKill",
		},
		{
			name: "run: SIGUSR1 ends the runner, but not its command",
			file: "signals.go",
			old:  "case unix.SIGCHLD, unix.SIGCONT, unix.SIGWINCH:",
			new:  "case unix.SIGCHLD, unix.SIGCONT, unix.SIGWINCH, unix.SIGUSR1:",
			test: "TestSignalsEndAllProcesses",
		},
	}
}

// terminalFaults are in who controls the terminal.
func terminalFaults() []fault {
	return []fault{
		{
			name: "run: a command that needs the terminal stays stopped",
			file: "jobcontrol.go",
			old:  "case by == unix.SIGTTIN || by == unix.SIGTTOU:",
			new:  "case by == unix.SIGTTIN && s.warned:",
			test: "TestPrompt",
		},
		{
			name: "run: a pager stays stopped after the terminal is taken back for it",
			file: "jobcontrol.go",
			old:  "signalOthers(s.runnerGroup, unix.SIGCONT)",
			new:  "_ = sig",
			test: "TestTerminalAlternates",
		},
		{
			name: "run: Ctrl-C ends the command, but not the script around it",
			file: "supervisor.go",
			old:  "result.Signal, result.FromTerminal = sig, true",
			new:  "result.Signal = sig",
			test: "TestCtrlCEndsScript",
		},
		{
			name: "run: SIGQUIT makes the runner dump core",
			file: "signals.go",
			old:  "disableCoreDump()",
			new:  "_ = disableCoreDump",
			test: "TestSIGQUITLeavesNoCoreDump",
		},
		{
			name: "run: a process whose main thread has ended counts as dead",
			file: "proctable_linux.go",
			old:  "f[0][0] == 'Z' && string(f[threadsField]) == \"1\"",
			new:  "f[0][0] == 'Z'",
			test: "TestZombieLeaderWithThreadsIsKilled",
		},
		{
			name: "run: processes that fork and exit in a chain escape the kill",
			file: "proctable_linux.go",
			old:  "if (a > last) != (b > last) {",
			new:  "if false {",
			test: "TestYoungestFirst",
		},
		{
			name: "run: a group is spared if a search finds only its zombies",
			file: "descendants_linux.go",
			old:  "slices.Concat(live, zombies)",
			new:  "slices.Concat(live)",
			test: "TestZombieLeadsToItsGroup",
		},
		{
			name: "run: a command starts although its lock is lost",
			file: "supervisor.go",
			old:  "grant.Context().Err() != nil || time.Until(until) <= 0",
			new:  "grant.Context().Err() != nil && time.Until(until) <= 0",
			test: "TestLostGrantStartsNothing",
		},
		{
			name: "run: the command's child processes outlive a killed runner",
			file: "guard.go",
			old:  "killCommand(int(last.Group), session, os.Args[2])\n\t\t\t\treturn",
			new:  "return",
			test: "TestRunnerKilled$",
		},
		{
			name: "run: a stopped runner's command outlives the lock",
			file: "guard.go",
			old:  "guardClock() >= last.Until+guardDelay",
			new:  "guardClock() < 0",
			test: "TestRunnerStopped",
		},
		{
			name: "run: the guard checks the clock before it has read all renewals",
			file: "guard.go",
			old:  "for awaitUpdate(last.Until) {",
			new:  "if awaitUpdate(last.Until) {",
			test: "TestGuardStopped",
		},
		{
			name: "run: earlier background jobs of the shell are killed with the command",
			file: "descendants_linux.go",
			old:  "up.parent == self && !p.otherChildren[up.pid]",
			new:  "up.parent == self",
			test: "TestEarlierChildrenSurvive",
		},
		{
			name: "run: a signal that came with the end of the command is forgotten",
			file: "supervisor.go",
			old:  "\ts.forwardRest()\n",
			new:  "",
			test: "TestSignalAtTheEnd",
		},
	}
}

package cli

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// scriptProcesses identifies this process and its ancestors, nearest first. It stops below an
// interactive shell, and at the session's leader: cron and sshd are not part of their scripts.
func scriptProcesses() []string {
	var all []string
	for p, _ := readAncestor(os.Getpid()); ; {
		all = append(all, p.id())
		parent, ok := readAncestor(p.parent)
		if !ok || !parent.isScriptOf(p) {
			return all
		}
		p = parent
	}
}

// stillRuns reports whether a process from scriptProcesses has not ended.
func stillRuns(caller string) bool {
	number, _, _ := strings.Cut(caller, ":")
	pid, _ := strconv.Atoi(number) // 0 names no process
	p, exists := readAncestor(pid)
	return exists && !p.hasEnded && p.id() == caller
}

// An ancestor is what /proc shows of a process.
type ancestor struct {
	pid, parent                   int
	name, group, session, started string
	ignoresCtrlZ, hasEnded        bool
}

// id distinguishes a process from all others, even those of another boot or host.
func (a ancestor) id() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // it only prevents a rare coincidence
	return fmt.Sprintf("%d:%s:%s", a.pid, a.started, strings.TrimSpace(string(boot)))
}

// isScriptOf reports whether a process runs its child as a step of one script.
func (a ancestor) isScriptOf(child ancestor) bool {
	if slices.Contains([]string{"su", "runuser", "sudo"}, a.name) {
		return true // they can start their command in a new session
	}
	isInteractiveShell := a.ignoresCtrlZ && a.group != child.group
	return a.session == child.session && !isInteractiveShell
}

func readAncestor(pid int) (a ancestor, ok bool) {
	// These are fields of /proc/PID/stat, counted after the name, which may contain any byte.
	const state, parent, group, session, started, ignored = 0, 1, 2, 3, 19, 30
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	head, tail, _ := strings.CutLast(string(stat), ")")
	fields := strings.Fields(tail)
	if len(fields) <= ignored {
		return ancestor{pid: pid}, false
	}
	a = ancestor{pid: pid, group: fields[group], session: fields[session], started: fields[started]}
	_, a.name, _ = strings.Cut(head, "(")
	a.parent, _ = strconv.Atoi(fields[parent])
	mask, _ := strconv.ParseUint(fields[ignored], 10, 64)
	a.ignoresCtrlZ = mask>>(unix.SIGTSTP-1)&1 == 1
	a.hasEnded = fields[state] == "Z"
	return a, true
}

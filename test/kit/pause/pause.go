//go:build unix

package pause

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// timeout is far above any expected time, even on an overloaded host.
	timeout = 2 * time.Minute
	// pollInterval is short, because callers measure leases from the moment of the pause.
	pollInterval = time.Millisecond
	// inactiveStates mean that a thread runs no code: stopped, traced, zombie and dead.
	inactiveStates = "TtZX"
)

// Processes sends SIGSTOP to all processes, and then waits until each of their threads has stopped.
// SIGCONT resumes them. It returns an error if a process has ended and been reaped, or does not
// stop in time; the others might then be stopped.
func Processes(all ...*os.Process) error {
	for _, p := range all { // all first, so that none has time to react to another's pause
		if err := p.Signal(syscall.SIGSTOP); err != nil {
			return fmt.Errorf("pause process %d: %w", p.Pid, err)
		}
	}
	for _, p := range all {
		if err := await(p.Pid, inactiveStates); err != nil {
			return fmt.Errorf("pause process %d: %w", p.Pid, err)
		}
	}
	return nil
}

// Group is like Processes, for the process group with this leader. It ignores members that exit.
// Without Linux's /proc, it waits only for the leader.
func Group(leader int) error {
	if err := syscall.Kill(-leader, syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause process group %d: %w", leader, err)
	}
	for _, pid := range members(leader) {
		// A shell stays in state D, inside vfork, if its child has stopped before its exec.
		if err := await(pid, inactiveStates+"D"); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return fmt.Errorf("pause process %d: %w", pid, err)
		}
	}
	return nil
}

func members(leader int) []int {
	pids := []int{leader}
	entries, _ := os.ReadDir("/proc") // not on every system
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == leader {
			continue
		}
		if group, err := syscall.Getpgid(pid); err == nil && group == leader {
			pids = append(pids, pid)
		}
	}
	return pids
}

// await polls, because wait(2) works only for children and competes with exec.Cmd.Wait.
func await(pid int, wanted string) error {
	for began := time.Now(); ; time.Sleep(pollInterval) {
		states, err := threadStates(pid)
		switch {
		case err != nil:
			return err
		case states == "":
			return os.ErrProcessDone
		case strings.Trim(states, wanted) == "":
			return nil
		case time.Since(began) > timeout:
			return fmt.Errorf("not stopped after %v: its threads are in the states %s", timeout, states)
		}
	}
}

// threadStates returns one letter for each thread. Without Linux's /proc, it returns one letter for
// the whole process.
func threadStates(pid int) (states string, err error) {
	if runtime.GOOS != "linux" {
		out, err := exec.Command("ps", "-o", "state=", "-p", strconv.Itoa(pid)).Output()
		out = bytes.TrimSpace(out)
		return string(out[:min(1, len(out))]), err
	}
	paths, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return "", err
	}
	for _, path := range paths {
		stat, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the thread has exited
		}
		if err != nil {
			return "", err
		}
		// The state follows the name, which is in parentheses and can contain more of them.
		if fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]); len(fields) > 0 {
			states += string(fields[0])
		}
	}
	return states, nil
}

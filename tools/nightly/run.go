package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// groupsScript lists the groups, and runs one.
const groupsScript = ".ci/groups"

// The exit codes of a group that this host cannot run, and of timeout(1).
const (
	groupSkipped  = 77
	groupTimedOut = 124
)

// A group is a row of the table in groupsScript.
type group struct {
	Name        string `json:"group"`
	Minutes     int    `json:"expected_minutes"`
	MostlyWaits bool   `json:"mostly_waits"`
	Runs        string `json:"runs"`
}

func (t tier) groups() (all []group, err error) {
	table, err := t.output(groupsScript)
	if err != nil {
		return nil, err
	}
	for row := range strings.SplitSeq(table, "\n") {
		cells := strings.SplitN(row, " ", 4)
		if len(cells) < 4 {
			return nil, fmt.Errorf("%s: want four columns in the row %q", groupsScript, row)
		}
		minutes, err := strconv.Atoi(cells[1])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", groupsScript, err)
		}
		all = append(all, group{Name: cells[0], Minutes: minutes, MostlyWaits: cells[2] == "waits", Runs: cells[3]})
	}
	return all, nil
}

// runAll runs the groups in turn, even after a failure, and returns the exit code.
func (t tier) runAll(ctx context.Context, groups []group, long bool) (int, error) {
	var outcomes []outcome
	var summary strings.Builder
	for _, g := range groups {
		r, err := t.runAndRecord(ctx, g.Name, long)
		if err != nil {
			return 0, err
		}
		outcomes = append(outcomes, r.Outcome)
		fmt.Fprintf(&summary, "== %s: %s after %d s\n", g.Name, r.Outcome, r.Seconds)
	}
	fmt.Fprint(t.out, summary.String())
	switch {
	case slices.Contains(outcomes, failed):
		return exitFailed, nil
	case slices.Contains(outcomes, skipped):
		return exitSkipped, nil
	}
	return 0, nil
}

// runAndRecord runs a group. It records the result only if the run has tested exactly one commit.
func (t tier) runAndRecord(ctx context.Context, name string, long bool) (r result, err error) {
	began := time.Now()
	r = result{Long: long, Date: began.UTC().Truncate(time.Second)}
	if r.Commit, err = t.output("git", "rev-parse", "HEAD"); err != nil {
		return r, err
	}
	if r.Product, err = t.productDigest(); err != nil {
		return r, err
	}
	wasClean, err := t.warnUnlessClean(name, r.Commit)
	if err != nil {
		return r, err
	}
	if r.Outcome, err = t.run(ctx, name, long); err != nil {
		return r, err
	}
	r.Seconds = int(time.Since(began).Seconds())
	isClean, err := t.warnUnlessClean(name, r.Commit)
	switch {
	case err != nil:
		return r, err
	case isClean && wasClean:
		return r, t.record(name, r)
	case isClean:
		fmt.Fprintf(t.out, "== %s: NOT RECORDED: the run began with uncommitted changes\n", name)
	}
	return r, nil
}

// warnUnlessClean reports whether the worktree has exactly the commit's files, apart from results.
func (t tier) warnUnlessClean(name, commit string) (bool, error) {
	changed, err := t.changedSince(commit)
	if len(changed) > 0 {
		fmt.Fprintf(t.out, "== %s: NOT RECORDED: the worktree differs from %.8s in %s\n", name, commit, some(changed))
	}
	return len(changed) == 0, err
}

func (t tier) run(ctx context.Context, name string, long bool) (outcome, error) {
	size, limit := "default", t.limit
	if long {
		size, limit = "long", 0
	}
	// timeout(1) ends all processes of the group, both at the limit and when it is signaled.
	command := exec.CommandContext(ctx, "timeout", "--kill-after=1m", fmt.Sprint(limit.Seconds()),
		groupsScript, name, size)
	command.Dir, command.Stdout, command.Stderr = t.root, t.out, t.out
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	err := command.Run()
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case ctx.Err() != nil:
		return "", fmt.Errorf("%s was interrupted, and is not recorded", name)
	case err == nil:
		return passed, nil
	case !hasExited:
		return "", err
	case exit.ExitCode() == groupSkipped:
		return skipped, nil
	case exit.ExitCode() == groupTimedOut:
		fmt.Fprintf(t.out, "== FAILED: %s took more than %v: split it or shorten it in %s\n", name, limit, groupsScript)
	}
	return failed, nil
}

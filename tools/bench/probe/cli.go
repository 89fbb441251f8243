package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// exitBusy is the status of a dry run for a lock that is held.
const exitBusy = 75

// A commandLine is the path of lockd.
type commandLine string

func openCLI(_ context.Context, args []string) (preparer, error) {
	return commandLine(args[0]).prepare, nil
}

func (lockd commandLine) prepare(_ context.Context, feature string, size int) (workload, error) {
	name := fresh()
	run := func(args ...string) []string { return slices.Concat([]string{"run"}, args, []string{"--", "true"}) }
	args, known := map[string][]string{
		"mutex":     run(name),
		"contended": run(name),
		"reader":    run("--shared", fmt.Sprint(readers, size)),
		"permits":   run("--permits", "3", "--limit", fmt.Sprint(permitsLimit), fmt.Sprint(permits, size)),
		"set":       run(freshNames(size)...),
		"job":       run("--job", name, name),
		"tick":      run("--schedule", "*/10 * * * *", "--tz", "Europe/Berlin", "--window", "10m", name),
		"is_locked": {"run", "--dry-run", fmt.Sprint(queue, size)},
		"load":      {"value", fmt.Sprint(queue, size)},
		"holders":   {"show", fmt.Sprint(queue, size)},
		"list":      {"ls", fmt.Sprint(held, size, "/")},
	}[feature]
	if !known {
		return workload{}, nil
	}
	execute := func(ctx context.Context) error {
		var stderr strings.Builder
		command := exec.CommandContext(ctx, string(lockd), args...)
		command.Stderr = &stderr
		if err := command.Run(); err != nil && (feature != "is_locked" || command.ProcessState.ExitCode() != exitBusy) {
			return fmt.Errorf("%s: %w: %s", command, err, &stderr)
		}
		return nil
	}
	if feature == "contended" {
		return workload{callers: slices.Repeat([]operation{execute}, size)}, nil
	}
	return alone(execute), nil
}

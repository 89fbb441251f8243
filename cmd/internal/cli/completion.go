package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// completionTimeout is short: the user has pressed Tab and is waiting.
	completionTimeout = time.Second
	// completionsMax is how many names to suggest; more would not fit on a screen.
	completionsMax = 100
)

// CompleteNames completes the name of a lock that has a holder or a waiter, for commands with one
// such argument. If the service is unreachable it suggests nothing, because an error message would
// garble the line being typed.
func (s *Service) CompleteNames(
	command *cobra.Command, args []string, prefix string,
) ([]string, cobra.ShellCompDirective) {
	return s.complete(command, args, backend.Query{Prefix: prefix})
}

// CompleteJobs is like CompleteNames, for the name of a job.
func (s *Service) CompleteJobs(
	command *cobra.Command, args []string, prefix string,
) ([]string, cobra.ShellCompDirective) {
	return s.complete(command, args, backend.Query{Prefix: prefix, Jobs: true})
}

func (s *Service) complete(
	command *cobra.Command, args []string, q backend.Query,
) (names []string, _ cobra.ShellCompDirective) {
	const directive = cobra.ShellCompDirectiveNoFileComp
	if len(args) > 0 {
		return nil, directive
	}
	// The command does not run, so the environment has not been read yet.
	if Configure(command.Flags()) != nil || s.checkExists() != nil {
		return nil, directive
	}
	ctx, cancel := context.WithTimeout(command.Context(), completionTimeout)
	defer cancel()
	b, err := s.Open(ctx)
	if err != nil {
		return nil, directive
	}
	defer b.Close()
	q.Limit, q.Stale = completionsMax, true
	view, err := b.Inspect(ctx, q)
	if err != nil {
		return nil, directive
	}
	for _, lock := range view.Locks {
		names = append(names, lock.Name)
	}
	for _, j := range view.Jobs {
		names = append(names, j.Name)
	}
	// Control characters could break the line.
	return slices.DeleteFunc(names, func(name string) bool { return Printable(name) != name }), directive
}

// completeBackend completes the URL of a lock service: the schemes, and directories.
func completeBackend(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	const more = cobra.ShellCompDirectiveNoSpace | cobra.ShellCompDirectiveNoFileComp
	path, isLocal := strings.CutPrefix(typed, localScheme+"://")
	if !isLocal || path == "" {
		return []string{localScheme + ":///", remote.Scheme + "://"}, more
	}
	parent, begun := filepath.Split(path)
	entries, _ := os.ReadDir(parent)
	var found []string
	for _, e := range entries {
		if e.IsDir() && strings.HasPrefix(e.Name(), begun) && Printable(e.Name()) == e.Name() {
			found = append(found, localScheme+"://"+parent+e.Name()+"/")
		}
	}
	return found, more
}

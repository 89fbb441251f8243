package cli

import (
	"context"
	"os"
	"path/filepath"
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
	view, err := b.Inspect(ctx, backend.Query{Prefix: prefix, Limit: completionsMax, Stale: true})
	if err != nil {
		return nil, directive
	}
	for _, lock := range view.Locks {
		if Printable(lock.Name) == lock.Name { // control characters could break the line
			names = append(names, lock.Name)
		}
	}
	return names, directive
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

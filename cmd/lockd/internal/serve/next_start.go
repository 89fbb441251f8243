package serve

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// nextStartInterval is how often a node validates its files. lockd doctor takes twice as long, so
// it sees an edit that was made just before.
const nextStartInterval = time.Second

// A nextStart predicts what would go wrong if a running node were restarted. An edit that breaks
// the configuration would otherwise stay hidden for months, until every node restarts with it. The
// node does this itself, because only it has its user's permissions and its view of the files.
type nextStart struct {
	running *serveFlags
	last    atomic.Pointer[error]
}

// problem returns the result of the last check. It never blocks.
func (n *nextStart) problem() error {
	if err := n.last.Load(); err != nil {
		return *err
	}
	return nil
}

// watch checks until ctx ends, and logs each new problem. A hung disk can block it for longer, so
// the caller must not wait for it.
func (n *nextStart) watch(ctx context.Context, s *supervisor.Supervisor) {
	f := n.running
	files := []string{f.given["config"], f.clusterKeyFile, f.fleet.KeyFile, f.fleet.OtherKeyFile}
	if slices.ContainsFunc(files, isPipe) {
		return // its content is gone, and the next start will get a new one
	}
	for wait.For(ctx, nil, nextStartInterval) {
		err := cmp.Or(s.Server().Node().Serving().CheckDataDir(), n.check())
		if err != nil && err.Error() != fmt.Sprint(n.problem()) {
			f.config.Logger.Warn("do not restart this node yet", "error", err)
		}
		n.last.Store(&err)
	}
}

// isPipe reports whether a file exists but cannot be read twice, like the result of <(command).
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// check reads the files as the next start would.
func (n *nextStart) check() error {
	next, err := n.running.reread()
	if err == nil {
		err = next.validate(n.running)
	}
	if err != nil {
		return fmt.Errorf("its next start would fail: %w", err)
	}
	if change := n.running.breakingChange(next); change != "" {
		return errors.New("its next start would " + change)
	}
	return nil
}

// breakingChange describes a valid change with which the node could not rejoin its cluster, or
// returns "".
func (f *serveFlags) breakingChange(next *serveFlags) string {
	switch was, now := &f.config, &next.config; {
	case now.ID != was.ID:
		return fmt.Sprintf("use --node-id %s, but the data directory belongs to %s", now.ID, was.ID)
	case filepath.Clean(now.DataDir) != filepath.Clean(was.DataDir):
		return fmt.Sprintf("use --data-dir %s, but the data is in %s", now.DataDir, was.DataDir)
	case next.logStore() != f.logStore():
		return fmt.Sprintf("use --log-store %s, but the data directory has %s", next.logStore(), f.logStore())
	case next.advertised() != f.advertised() && !now.Moved:
		return fmt.Sprintf("advertise %s instead of %s, which needs --moved", next.advertised(), f.advertised())
	case !trusts(f.fleetKeys, next.fleetKeys), !trusts(next.fleetKeys, f.fleetKeys):
		return "use a fleet key or name that cannot connect to nodes with the current one: " +
			"rotate the key in steps (" + docs.At + "docs/operate/access.md#rotate-a-fleet-key)"
	case !bytes.Equal(now.ClusterKey, was.ClusterKey):
		return "use another cluster key (--cluster-key-file), which nodes with the current key reject"
	case next.tls.Given() != f.tls.Given():
		return "turn TLS on or off, and nodes with and without TLS cannot connect to each other"
	}
	return ""
}

// advertised returns the address at which other nodes reach this one.
func (f *serveFlags) advertised() string { return cmp.Or(f.config.Advertise, f.config.Listen) }

func (f *serveFlags) logStore() cluster.LogStore {
	return cmp.Or(f.config.LogStore, cluster.LogStoreWAL)
}

// printCheck implements --check.
func (f *serveFlags) printCheck(out io.Writer) error {
	if err := f.validate(new(serveFlags)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "valid node=%s\n", f.config.ID)
	return err
}

// validate returns the error with which serve would reject the flags or the files that they name.
// It writes nothing. It skips the files that the running node has open or reloads by itself, since
// the node already reports on those.
func (f *serveFlags) validate(running *serveFlags) error {
	f.config.Logger = cli.NoLog()
	if _, _, err := f.log.logger(io.Discard); err != nil {
		return err
	}
	if err := f.check(); err != nil {
		return err
	}
	if f.access.policy != "" && f.access.policy != running.access.policy {
		if _, err := access.Load(f.access.policy); err != nil {
			return cli.Usagef("--policy: %w", err)
		}
	}
	if f.fleet.Given() || f.tls.Given() && (f.tls != running.tls || f.advertised() != running.advertised()) {
		if err := f.openCredentials(); err != nil {
			return err
		}
	}
	if f.config.Credentials != nil {
		f.config.Credentials.Close()
	}
	if f.journal != running.journal {
		if err := checkJournal(f.journal); err != nil {
			return cli.Usagef("--journal: %w", err)
		}
	}
	return cmp.Or(checkOutput("--audit-log", f.access.audit), checkOutput("--journal", f.journal),
		inFlags(f.secured(server.Config{}).Validate()))
}

// checkOutput returns an error if a file to append to is a directory, or its directory is missing.
func checkOutput(flag, path string) error {
	if path == "" || path == "-" {
		return nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return cli.Usagef("%s %s: is a directory", flag, path)
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return cli.Usagef("%s: %w", flag, err)
	}
	return nil
}

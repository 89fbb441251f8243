package operate

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A recorder is a cluster that only describes the operator's requests.
type recorder struct {
	*mem.Backend
	admin.Operator
	calls chan any
}

func (r *recorder) ChangeMembers(_ context.Context, c admin.MemberChange, progress func(string)) error {
	r.calls <- c
	progress("a step")
	return nil
}

// A finalize is the argument of Finalize.
type finalize struct{ DryRun bool }

func (r *recorder) Finalize(_ context.Context, dryRun bool) (admin.Upgrade, error) {
	r.calls <- finalize{dryRun}
	return admin.Upgrade{}, nil
}

func (r *recorder) RestoreSnapshot(_ context.Context, from io.Reader, o admin.Restore) (admin.Restored, error) {
	r.calls <- o
	_, err := io.Copy(io.Discard, from)
	return admin.Restored{}, err
}

// Every argument and flag crosses the wire, and so does --dry-run on every command that has it.
func TestRequestsReachTheCluster(t *testing.T) {
	r := &recorder{Backend: mem.New(), calls: make(chan any, 1)}
	term := serveBackend(t, r)
	check := func(line, want string) {
		t.Helper()
		term.run(line, 0, "")
		require.Len(t, r.calls, 1, line+" sends no request")
		if got := fmt.Sprintf("%+v", <-r.calls); got != want {
			t.Errorf("%s sends %s, want %s", line, got, want)
		}
	}
	for flag, want := range map[string]string{"": "^a step\ndone\n$", "--dry-run": "^a step\n$"} {
		term.run("members remove n4 "+flag, 0, want)
		require.Len(t, r.calls, 1, "members remove sends no request")
		<-r.calls
	}
	type change = admin.MemberChange
	root, all := newRoot()
	untested := slices.DeleteFunc(all, func(c *cobra.Command) bool {
		// TestFleetRecoverDryRun and TestRestoreShowsItsPlan cover these two.
		return c.Flags().Lookup("dry-run") == nil || c.Name() == "recover" || c.Name() == "restore"
	})
	for line, request := range map[string]any{
		"members add n4 h:1 --non-voter": change{Action: admin.AddMember, ID: "n4", Address: "h:1", NonVoter: true},
		"members replace n3 n4 h:1":      change{Action: admin.ReplaceMember, ID: "n4", Address: "h:1", Old: "n3"},
		"members remove n4":              change{Action: admin.RemoveMember, ID: "n4"},
		"members promote n4":             change{Action: admin.PromoteMember, ID: "n4"},
		"members demote n4":              change{Action: admin.DemoteMember, ID: "n4"},
		"members transfer --to n4":       change{Action: admin.TransferLeadership, ID: "n4"},
		"upgrade finalize":               finalize{},
		"upgrade status":                 finalize{DryRun: true},

		"snapshot restore --no-backup --clients-stopped": admin.Restore{NoBackup: true, ClientsStopped: true},
		"snapshot restore --no-backup --force":           admin.Restore{NoBackup: true, Force: true},
		"snapshot restore --no-backup --min-token 7":     admin.Restore{NoBackup: true, MinToken: 7},
		"snapshot restore --no-backup --longest-ttl 1h":  admin.Restore{NoBackup: true, LongestTTL: time.Hour},
	} {
		want := fmt.Sprintf("%+v", request)
		check(line, want)
		command, _, err := root.Find(strings.Fields(line))
		require.NoError(t, err)
		if i := slices.Index(untested, command); i >= 0 {
			untested = slices.Delete(untested, i, i+1)
			check(line+" --dry-run", strings.Replace(want, "DryRun:false", "DryRun:true", 1))
		}
	}
	for _, command := range untested {
		t.Errorf("add %q to the table: it has --dry-run", command.CommandPath())
	}
}

// An operator ends only what a command selects.
func TestRevocationNearMisses(t *testing.T) {
	term := serveNode(t)
	token := term.acquire(term.client.Mutex("a/x")).Token
	term.acquire(term.client.Mutex("y"))
	session := term.client.Session()
	term.run("ls a/", 0, `^.*\na/x .*worker.*\n$`)
	term.run(fmt.Sprint("revoke a/x --force --token ", token-1), cli.ExitFailure, "no such hold")
	term.run(fmt.Sprint("revoke a/x --force --session ", session+1), cli.ExitFailure, "no such hold")
	term.run("revoke a/ --force", cli.ExitFailure, "not held")
	term.run(fmt.Sprint("revoke a/x --force --token ", token), 0, fmt.Sprint("tokens up to ", token))
	term.run("sessions --label worker", 0, fmt.Sprint(session))
	term.run("sessions end --label worker", cli.ExitUsage, "--yes")
	term.run("sessions end --label other --identity 127.0.0.1 --yes", cli.ExitFailure, "")
	term.run("sessions end --label worker --identity 127.0.0.2 --yes", cli.ExitFailure, "")
	term.run("sessions end --identity 127.0.0.2 --yes", cli.ExitFailure, "")
	term.run(fmt.Sprint("sessions end ", session+1000), cli.ExitFailure, "")
	term.run("show y", 0, "worker")
	term.run("sessions end --label worker --yes", 0, "")
	term.run("revoke y --force", cli.ExitFailure, "not held")
	term.run("revoke y --force --json", cli.ExitFailure, "^{")
}

func TestBackupRoundTrip(t *testing.T) {
	lost, successor := serveNode(t), serveNode(t)
	grant := lost.acquire(lost.client.Mutex("a/x"))
	require.NoError(t, grant.Store(t.Context(), "page 7"))
	file := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file+".txt", []byte("notes"), 0o600))
	lost.run("snapshot save "+file+".txt", cli.ExitUsage, "not a lockd backup")
	for range 2 {
		lost.run("snapshot save "+file, 0, "1 locks held")
	}
	require.ErrorIs(t, saveBackup(nil, file, func(io.Writer) error { return io.ErrClosedPipe }), io.ErrClosedPipe)
	files, err := os.ReadDir(filepath.Dir(file))
	require.NoError(t, err)
	require.Len(t, files, 2, "a failed save leaves a file behind")
	lost.run("snapshot inspect "+file, 0, `\na/ +1\n`)
	lost.run("snapshot inspect --json "+file, 0, `(?s)"token": "[1-9].*"held": 1,\s+"waiting": 0`)
	lost.run("snapshot inspect "+file+".txt", cli.ExitFailure, "")
	lost.run("snapshot save "+filepath.Dir(file), cli.ExitUsage, "not a regular file")
	lost.run("snapshot save -", 0, "page 7")
	lost.run("status --json", 0, `"node": "n1"`)
	lost.run("members --json", 0, `^{"id":"n1"`)
	lost.run("members", 0, `\nn1 `)
	lost.run("snapshot restore "+file, cli.ExitFailure, "")
	successor.run("snapshot restore "+file, 0, "nothing is granted for 1h")
	successor.run("status", 0, `expired \((1h0m0s|5\dm\d+s) left\)`)
	successor.run("value a/x", 0, "^page 7$")
}

// Before anything is erased, an operator sees what a restore keeps. Afterwards a hold blocks only
// its own name, and its holder's key still frees it.
func TestRestoreShowsItsPlan(t *testing.T) {
	lost, successor := serveNode(t), serveNode(t)
	file := filepath.Join(t.TempDir(), "backup")
	lost.run("hold deploy --for 2h --who anna --why freeze --hold-key k", 0, "")
	lost.run("hold cron --who anna --hold-key k", 0, "")
	lost.run("snapshot save "+file, 0, "")
	const plan = `(?s)2 holds without a session\nnothing is granted for \d+s,.*` +
		`\ncron +no expiry .*\ndeploy +2h0m0s +\d+ +anna +freeze\n.*revoke --force`
	nowhere := newTerminal(t, "127.0.0.1:1")
	nowhere.run("snapshot inspect "+file, 0, plan)
	nowhere.run("snapshot restore --dry-run "+file, 0, plan)
	nowhere.run("snapshot restore --dry-run --json --longest-ttl 1h "+file, 0,
		`(?s)"dry_run": true.*"grace_ms": 3600000.*"name": "cron".*"name": "deploy".*"lasts_ms": 7200000`)
	nowhere.run("snapshot restore --dry-run --longest-ttl 25h "+file, cli.ExitUsage, "at most 24h")
	successor.run("snapshot restore --dry-run "+file, 0, "nothing was changed")
	successor.run("snapshot restore --clients-stopped "+file, 0, `cron +no expiry`)
	successor.run("hold other --for 1m --hold-key k", 0, "")
	successor.run("show cron", 0, "anna")
	successor.run("free deploy --hold-key other", 75, "do not have its key")
	successor.run("free deploy --hold-key k", 0, "")
	successor.run("revoke deploy --force", cli.ExitFailure, "not held")
}

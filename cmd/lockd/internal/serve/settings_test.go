package serve

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/pki"
)

// parsed returns the flags of "lockd serve LINE".
func parsed(t *testing.T, line string) *serveFlags {
	t.Helper()
	f, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	f.add(flags)
	require.NoError(t, flags.Parse(strings.Fields("--node-id n1 --data-dir d --listen 127.0.0.1:1 "+line)))
	require.NoError(t, f.readConfig(flags))
	return f
}

// A copy of a node that has moved inherits its configuration, and starts at a third address.
//
//fault:moved-confirms-any-address
func TestMovedConfirmsOneAddress(t *testing.T) {
	require.NoError(t, parsed(t, "--moved 127.0.0.1:1").check())
	err := parsed(t, "--moved 127.0.0.1:1 --advertise 127.0.0.1:3").check()
	if err == nil || !strings.Contains(err.Error(), "advertises 127.0.0.1:3") {
		t.Errorf("got %v; want an error that names the advertised address", err)
	}
}

func TestFlagsReachTheNode(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("key", []byte(" secret\n"), 0o600))
	require.NoError(t, os.WriteFile("yaml", []byte("join: [a:1, b:1]\nnode-id: other"), 0o600))
	f := parsed(t, `--config yaml --cluster-key-file key --advertise localhost:2 --bootstrap-expect 3 --bootstrap-alone
		--await-backup --auto-finalize --moved localhost:2 --heartbeat-timeout 5ns
		--snapshot-bytes 6 --snapshot-interval 7ns --trailing-logs 8 --mirror redis://r --publish p/`)
	require.NoError(t, f.check())
	want := cluster.Config{
		ID: "n1", DataDir: "d", Listen: "127.0.0.1:1", Advertise: "localhost:2", Join: []string{"a:1", "b:1"},
		BootstrapExpect: 3, BootstrapAlone: true, AwaitBackup: true, AutoFinalize: true, Moved: true,
		HeartbeatTimeout: 5, SnapshotBytes: 6, SnapshotInterval: 7, TrailingLogs: 8,
		ClusterKey: []byte("secret"),
	}
	if !reflect.DeepEqual(f.config, want) {
		t.Errorf("%+v, want %+v", f.config, want)
	}
	for line, want := range map[string]server.Config{
		"--policy p": {PolicyFile: "p", AuditWriter: io.Discard}, "--audit-log a": {AuditFile: "a"},
	} {
		var got server.Config
		parsed(t, line).access.apply(&got, io.Discard)
		require.Equal(t, want, got, line+" does not reach the server")
	}
}

func TestInvalidSettings(t *testing.T) {
	for line, want := range map[string]string{
		"--external-url ftp://x": "--external-url",
		"--journal d/j":          "outside --data-dir",
		"--journal missing/j":    "--journal",
		"--audit-log .":          "is a directory",
		"--publish p/":           "needs --mirror",
		"--voters 3":             "--voters requires --join",
		"--voters 2 --join a:1":  "--voters 2: must be",
		"--leave-on-close":       "requires --voters",
		"--zone a":               "--zone: requires --voters",
		"--log-format xml":       "--log-format",
	} {
		if err := parsed(t, line).printCheck(io.Discard); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	require.NotEmpty(t, parsed(t, "").breakingChange(parsed(t, "--tls-ca a")), "turning TLS on counts as safe")
	require.Error(t, checkDevDir("."), "dev accepts a directory with other files")
}

// The certificate must be for this node and its advertised host, and its key should be private.
func TestCertificateMustFitNode(t *testing.T) {
	ca, err := pki.NewCA(pki.Days(100))
	require.NoError(t, err)
	pair, err := ca.Node("n1", []string{"a"}, pki.Days(90))
	require.NoError(t, err)
	files, err := certdir.Save(t.TempDir(), pair, ca)
	require.NoError(t, err)
	require.NoError(t, os.Chmod(files.Key, 0o644))
	for line, valid := range map[string]bool{"a:1": true, "b:1": false, "a:1 --node-id n2": false} {
		var log strings.Builder
		f := parsed(t, fmt.Sprintf("--tls-ca %s --tls-cert %s --tls-key %s --advertise %s",
			files.CA, files.Cert, files.Key, line))
		f.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		err := f.openCredentials()
		if err == nil {
			f.config.Credentials.Close()
		}
		if (err == nil) != valid || !strings.Contains(log.String(), "chmod 600") {
			t.Errorf("%s: %v; log: %s", line, err, &log)
		}
	}
}

func TestLogLevelAndFormat(t *testing.T) {
	for format, want := range map[string]string{"text": "msg=kept", "json": `"msg":"kept"`} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			logger, _, err := parsed(t, "--log-level debug --log-format "+format).log.logger(&out)
			require.NoError(t, err)
			logger.Debug("kept")
			logqueue.Flush(logger)
			require.Contains(t, out.String(), want, format+": "+out.String())
		})
	}
}

func TestJournalIsCompleteAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, c := filepath.Join(t.TempDir(), "journal"), cluster.Config{Logger: cli.NoLog()}
		for range 2 {
			stop, err := openJournal(path, &c)
			require.NoError(t, err)
			for range 50 {
				c.Wiring.Journal(fsm.Check{Index: 1, Hash: 2})
			}
			stop()
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, strings.Repeat("1 0000000000000002\n", 100), string(text))
		require.NoError(t, os.WriteFile(path, []byte("notes\n"), 0o600))
		_, err = openJournal(path, &c)
		require.Error(t, err, "the journal is appended to another file")
	})
}

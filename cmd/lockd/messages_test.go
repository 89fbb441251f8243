package main

import (
	"errors"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
)

// An empty variable does not set a flag.
func TestEmptyVariable(t *testing.T) {
	t.Setenv("LOCKD_TTL", "")
	command := run.Command()
	command.SetContext(t.Context())
	if err := fromEnvironment(command, nil); err != nil || command.Flags().Changed("ttl") {
		t.Errorf("%v, changed %t", err, command.Flags().Changed("ttl"))
	}
}

// The error for an invalid flag value lists the accepted values, not the Go function that rejected
// it.
func TestInvalidFlagValues(t *testing.T) {
	checked := 0
	cli.Walk(newRoot(), func(command *cobra.Command) {
		command.LocalFlags().VisitAll(func(f *pflag.Flag) {
			for _, value := range []string{"no value\"", "-99999999999999999999", ""} {
				err := command.ParseFlags([]string{"--" + f.Name + "=" + value})
				if err == nil {
					continue // a string flag
				}
				checked++
				said := command.FlagErrorFunc()(command, err).Error()
				quoted := " " + value
				if strings.HasPrefix(f.Value.Type(), "string") { // it could be a secret
					quoted = ""
				}
				cause, ok := strings.CutPrefix(said, "--"+f.Name+quoted+": ")
				if !ok || strings.Contains(cause, `"`) {
					t.Errorf("%s: got %s; want a cause without quotes", command.CommandPath(), said)
				}
			}
		})
	})
	if checked < 100 {
		t.Errorf("only %d wrong values", checked)
	}
}

// A node speaks the Redis protocol, but the redis:// backend needs a real Redis server. Pointing it
// at a node returns an error that says so.
func TestRedisBackendRejectsNode(t *testing.T) {
	t.Parallel()
	node, lines := lockd(t, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "1", "--bootstrap-wait=1ms")
	client, err := lockapi.Open(t.Context(), "redis://"+awaitLine(t, lines, "ready node=a listen="), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_, acquired := client.Mutex("a").Acquire(t.Context())
	_, inspected := client.Inspect(t.Context(), "a")
	for _, err := range []error{acquired, inspected} {
		if !errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), "lockd://") {
			t.Errorf("got %v; want ErrInvalid that suggests lockd://", err)
		}
	}
	stopProgram(t, node, syscall.SIGTERM)
}

// Locks that the etcd:// backend builds from keys would not exclude a node's other clients. The
// backend therefore fails against a node, and the error names the right URL.
func TestEtcdBackendRejectsNode(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	node, lines := lockd(t, "serve", "--node-id", "a", "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "1", "--bootstrap-wait=1ms")
	address := awaitLine(t, lines, "ready node=a listen=")
	for _, prefix := range []string{"", "?prefix=team/"} {
		client, err := lockapi.Open(t.Context(), "etcd://"+address+prefix, lockapi.Options{})
		require.NoError(t, err)
		defer client.Close(t.Context())
		if _, err := client.Mutex("a").Acquire(t.Context()); !errors.Is(err, lockapi.ErrInvalid) ||
			!strings.Contains(err.Error(), "lockd://") {
			t.Errorf("%q: got %v; want ErrInvalid that suggests lockd://", prefix, err)
		}
	}
	stopProgram(t, node, syscall.SIGTERM)
}

// The maximum number of maximum-length names fits in the command's environment. If it does not, run
// fails before it acquires anything.
func TestLargestEnvironment(t *testing.T) {
	names := func(of string) (names []string) {
		for i := range api.SpecsMax {
			names = append(names, strconv.Itoa(i)+strings.Repeat(of, api.NameSizeMax-2))
		}
		return names
	}
	run := func(where string, names []string) (code int, said string) {
		command := exec.Command("lockd", append(append([]string{"run", "--wait", "1m", where}, names...), "--", "true")...)
		out, _ := command.CombinedOutput() // the exit code is checked instead
		return command.ProcessState.ExitCode(), string(out)
	}
	if code, said := run("--backend=mem://", names("<")); code != 0 {
		t.Errorf("exit %d: %s", code, said)
	}
	const nowhere = "--endpoints=127.0.0.1:1"
	if code, said := run(nowhere, names("\x01")); code != cli.ExitNoExecute || !strings.Contains(said, "LOCKD_GRANTS=") {
		t.Errorf("exit %d: %s", code, said)
	}
}

// A blocked stderr does not prevent the program from exiting.
func TestStuckStandardError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, stuck := io.Pipe()
		defer unread.Close()
		if code := execute([]string{"run"}, io.Discard, stuck); code != cli.ExitUsage {
			t.Errorf("exit code %d", code)
		}
	})
}

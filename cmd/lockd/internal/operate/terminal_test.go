package operate

import (
	"context"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/jobs"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/web"
)

// A terminal runs commands in this process, as a user types them, against a server on loopback.
type terminal struct {
	t        *testing.T
	endpoint string
	client   *lockapi.Client // another client of that server, labeled "worker"
}

func newTerminal(t *testing.T, endpoint string) *terminal {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	t.Setenv("GITHUB_RUN_ID", "") // a CI job gets other advice
	b, err := remote.Open([]string{endpoint}, remote.Options{})
	require.NoError(t, err)
	client, err := lockapi.New(b, lockapi.Options{Label: "worker", TTL: time.Hour})
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = client.Close(context.Background())
		_ = b.Close()
	})
	return &terminal{t, endpoint, client}
}

// serveBackend returns a terminal for a backend without Raft, which no slow host can disturb.
func serveBackend(t *testing.T, b backend.Backend) *terminal {
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b)})
	require.NoError(t, err)
	port, err := transport.Listen("127.0.0.1:0", transport.Options{})
	require.NoError(t, err)
	sessions := rpc.New(&host.Host{Service: svc}, rpc.Options{})
	pages, err := web.New(&host.Host{Service: svc}, web.Options{})
	require.NoError(t, err)
	calls, requests := port.Listener(transport.GRPC), port.Listener(transport.HTTP)
	var serving sync.WaitGroup
	serving.Go(func() { _ = sessions.Serve(calls) })
	serving.Go(func() { _ = pages.Serve(requests) })
	t.Cleanup(func() {
		sessions.Close()
		_ = svc.Close(context.Background())
		_ = pages.Shutdown(context.Background())
		_ = port.Close()
		serving.Wait()
		_ = b.Close()
	})
	return newTerminal(t, port.Addr().String())
}

// serveNode returns a terminal for a cluster of one node.
func serveNode(t *testing.T) *terminal {
	s, err := server.Open(server.Config{Node: cluster.Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1, BootstrapWait: time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), Wiring: wiring.Extras{Clock: kit.ClockWithoutStalls()},
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Abort() })
	require.NoError(t, s.Node().WaitHealthy(t.Context()))
	return newTerminal(t, s.Addr().String())
}

// newRoot returns lockd with this package's commands, and a list of them and their subcommands.
func newRoot() (root *cobra.Command, all []*cobra.Command) {
	root = &cobra.Command{Use: "lockd", SilenceErrors: true, SilenceUsage: true}
	all = append(Commands(), jobs.Command()) // a hold pauses a job
	root.AddCommand(all...)
	for i := 0; i < len(all); i++ {
		all[i].GroupID = ""
		all = append(all, all[i].Commands()...)
	}
	return cli.Program(root), all
}

// run runs "lockd LINE", checks its exit code, and matches pattern against its output and error.
func (term *terminal) run(line string, code int, pattern string) {
	term.t.Helper()
	root, all := newRoot()
	for _, command := range all {
		if command.Flags().Lookup("endpoints") != nil {
			require.NoError(term.t, command.Flags().Set("endpoints", term.endpoint))
		}
	}
	var out strings.Builder
	root.SetArgs(strings.Fields(line))
	root.SetOut(&out)
	root.SetErr(&out)
	got := 0
	if err := root.ExecuteContext(term.t.Context()); err != nil {
		got = cli.ExitCode(err)
		out.WriteString(err.Error())
	}
	if got != code || !regexp.MustCompile(pattern).MatchString(out.String()) {
		term.t.Errorf("lockd %.80s: exit code %d, want %d and %q:\n%s", line, got, code, pattern, &out)
	}
}

func (term *terminal) acquire(m *lockapi.Mutex) *lockapi.Grant {
	term.t.Helper()
	grant, err := m.TryAcquire(term.t.Context())
	require.NoError(term.t, err)
	return grant
}

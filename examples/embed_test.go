//go:build linux

package examples_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// The shipped commands inspect, repair and test three embedded nodes, given only their key.
func TestEmbed(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	addresses := porttest.Addresses(t, 3)
	join := strings.Join(addresses, ",")
	env := append(os.Environ(), "LOCKD_FLEET_KEY="+strings.Repeat("k", 32), "LOCKD_ENDPOINTS="+join,
		"XDG_STATE_HOME="+t.TempDir())
	startWithKey := func(name string, args ...string) *process {
		cmd := command(t, name, args...)
		cmd.Env = env
		return startCommand(t, cmd)
	}
	output := func(name string, args ...string) string {
		return strings.Join(startWithKey(name, args...).success(), "\n")
	}
	counter := filepath.Join(t.TempDir(), "counter")
	startEmpty := func(i int) *process {
		return startWithKey("embed", fmt.Sprint("n", i+1), t.TempDir(), addresses[i], join, counter)
	}
	awaitHealth := func() {
		kit.WaitFor(t, "lockd doctor finds no problem", func() bool {
			report, err := startWithKey("lockd", "doctor").end()
			t.Log(strings.Join(report, "\n"))
			return err == nil
		})
	}
	nodes := []*process{startEmpty(0), startEmpty(1), startEmpty(2)}
	for _, node := range nodes {
		node.await("done")
	}
	wantFile(t, counter, "75")
	awaitHealth()
	require.Contains(t, output("lockd", "status"), "leader")
	members := output("lockd", "members")
	for _, address := range addresses {
		require.Contains(t, members, address)
	}

	nodes[0].kill()
	_, _ = nodes[0].end()
	nodes[0] = startEmpty(0)
	advice := regexp.MustCompile(`members replace n1 n1 [\d.:]+`)
	kit.WaitFor(t, "the empty node logs its remedy", func() bool { return advice.MatchString(nodes[0].stderr.String()) })
	require.NotContains(t, nodes[0].stderr.String(), "Admin()")
	output("lockd", strings.Fields(advice.FindString(nodes[0].stderr.String()))...)
	nodes[0].await("done")
	wantFile(t, counter, "100")
	awaitHealth()

	require.Contains(t, output("lockd-jepsen", "test", "--time=2s", "--out", t.TempDir()), "is linearizable")
	for _, node := range nodes {
		node.signal(syscall.SIGTERM)
		node.success()
	}
}

// Without a server, both the waiting node and the commands name the remedy that works.
func TestAdviceWithoutServer(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	addresses := porttest.Addresses(t, 2)
	member, err := cluster.Open(cluster.Config{
		ID: "a", DataDir: t.TempDir(), Listen: addresses[0], BootstrapExpect: 1,
		BootstrapWait: time.Millisecond,
	})
	require.NoError(t, err)
	defer member.Abort()
	waiting, err := cluster.Open(cluster.Config{ID: "b", DataDir: t.TempDir(), Listen: addresses[1], Join: addresses})
	require.NoError(t, err)
	defer waiting.Abort()
	kit.WaitFor(t, "the node says how to add it", func() bool {
		return strings.Contains(fmt.Sprint(waiting.Ready()), "Admin().ChangeMembers")
	})

	var commands []*process
	for _, line := range []string{"status", "doctor", "members", "members add b " + addresses[1]} {
		commands = append(commands, start(t, "lockd", append(strings.Fields(line), "--endpoints", addresses[0])...))
	}
	for _, p := range commands {
		lines, err := p.end()
		require.Error(t, err)
		said := strings.Join(lines, " ") + p.stderr.String()
		require.Contains(t, said, "Node.Admin", p.cmd.Args)
		require.NotContains(t, said, "firewall", p.cmd.Args)
	}

	add := admin.MemberChange{Action: admin.AddMember, ID: "b", Address: addresses[1]}
	require.NoError(t, member.Admin().ChangeMembers(t.Context(), add, func(string) {}))
	require.NoError(t, waiting.WaitHealthy(t.Context()))
}

//go:build root

package system

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// A mirrorGuide runs the commands of a section of the mirror's guide. Only the addresses differ.
type mirrorGuide struct {
	t         *testing.T
	redis     *redistest.Server
	endpoints string
	commands  []string // those that remain
}

func readMirrorGuide(t *testing.T, section string) *mirrorGuide {
	return &mirrorGuide{
		t:        t,
		redis:    redistest.Start(t, true, "--appendfsync", "always", "--maxmemory-policy", "noeviction"),
		commands: markdown.Read(t, "../../docs/operate/redis-mirror.md").Section(section).Samples("sh"),
	}
}

func (g *mirrorGuide) next() string {
	command := strings.TrimSpace(g.commands[0])
	g.commands = g.commands[1:]
	_, port, _ := net.SplitHostPort(g.redis.Address)
	return strings.NewReplacer("127.0.0.1:6379", g.redis.Address, "redis-cli", "redis-cli -p "+port).Replace(command)
}

func (g *mirrorGuide) start(command string) *process {
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(os.Environ(),
		"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), "LOCKD_ENDPOINTS="+g.endpoints, "TMPDIR="+g.t.TempDir())
	return start(g.t, cmd)
}

func (g *mirrorGuide) output(command string) string {
	g.t.Helper()
	p := g.start(command)
	p.requireExit(g.t, 0)
	return p.Stdout.String()
}

func TestMirrorGuideDev(t *testing.T) {
	t.Parallel()
	g := readMirrorGuide(t, "Try it")
	dev := g.start("exec " + g.next() + " --listen 127.0.0.1:0")
	dev.awaitOutput(t, "ready endpoints=")
	_, endpoints, _ := strings.Cut(dev.Stdout.String(), "ready endpoints=")
	g.endpoints = strings.TrimSpace(endpoints)
	read := g.next()
	kit.WaitFor(t, "the lock is published", func() bool { return strings.Contains(g.output(read), "mode\nexclusive\n") })
	require.Empty(t, g.commands)
}

func TestMirrorGuideMigration(t *testing.T) {
	t.Parallel()
	g, c, ctx := readMirrorGuide(t, "Migrate step by step"), startCluster(t), t.Context()
	g.endpoints = c.endpoints()
	var added []string
	restartAll := func(command string) {
		flags, found := strings.CutPrefix(command, "lockd serve ...")
		require.True(t, found, command)
		for _, n := range c.nodes {
			n.terminate()
			n.Args = slices.Concat(n.Args[:len(n.Args)-len(added)], strings.Fields(flags))
			n.start()
		}
		added = strings.Fields(flags)
	}

	// Steps 1 to 3. A program holds its lock in Redis.
	require.True(t, g.redis.Client.SetNX(ctx, "lock:a", "old", time.Hour).Val())
	require.NotContains(t, g.output(g.next()), "lock:a")
	restartAll(g.next())
	doctor := g.next()
	awaitDoctor := func(complains bool) {
		kit.WaitFor(t, "doctor's verdict on the mirror", func() bool {
			p := g.start(doctor)
			p.wait(t) // a busy host causes other findings
			return p.Stdout.String() != "" && strings.Contains(p.Stdout.String(), "mirror") == complains
		})
	}
	g.redis.Kill()
	awaitDoctor(true)
	g.redis.Restart()
	awaitDoctor(false)

	// Step 4. Old and new instances exclude each other.
	moved, leftovers := g.start(g.next()), g.next()
	c.awaitWaiters("lock:a", 1)
	require.Equal(t, "old\n", g.output(leftovers))
	require.NoError(t, g.redis.Client.Eval(ctx, deleteOwn, []string{"lock:a"}, "old").Err())
	moved.requireExit(t, 0)
	require.Contains(t, moved.Stdout.String(), "lockd:")
	grant, err := c.client(t, lockapi.Options{TTL: time.Minute}).Mutex("lock:a").Acquire(ctx)
	require.NoError(t, err)
	require.False(t, g.redis.Client.SetNX(ctx, "lock:a", "old", time.Hour).Val())

	// Step 5. Redis's keys no longer matter, and the mirror starts only once per term.
	require.Empty(t, g.output(leftovers))
	restartAll(g.next())
	require.True(t, g.redis.Client.SetNX(ctx, "lock:b", "old", time.Hour).Val())
	c.run("--wait", "1m", "lock:b", "--", "true").requireExit(t, 0)
	awaitDoctor(false)
	starts := c.leader().logged("mirroring locks to Redis")
	var now struct{ Term int }
	mustQuery(t, &now, "status", "--endpoints", c.leader().Address)
	require.LessOrEqual(t, starts, now.Term)

	// Step 6. The holder has kept its lock, and Redis can go.
	restartAll(g.next())
	require.Empty(t, g.commands)
	g.redis.Kill()
	awaitDoctor(false)
	require.NoError(t, grant.Err())
	require.NoError(t, grant.Release(ctx))
	c.run("--wait", "1m", "lock:a", "--", "true").requireExit(t, 0)
}

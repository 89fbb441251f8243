//go:build external && linux

package queues

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/riverqueue/river" // keeps the dependencies of the sample in go.mod
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const treeRoot = "../../../.."

// An application is a section of the guide, installed with its queue's server.
type application struct {
	dir              string
	env              []string
	producer, worker []string    // commands
	isDrained        func() bool // reports whether no message waits or runs
	lines            int         // of the samples, without blank ones

	// ignoresKills is set if a redelivery after a kill uses no attempt.
	ignoresKills bool
	// lostMessages, if set, returns what killed workers have lost. The queue must be drained.
	lostMessages func(*testing.T) []string
}

func guideSection(t *testing.T, heading string) markdown.Document {
	return markdown.Read(t, treeRoot+"/docs/guide/queues.md").Section(heading)
}

// addSample writes a sample. Each pair of strings is a wait in it, and a shorter one.
func (a *application) addSample(t *testing.T, name, code string, waits ...string) {
	for line := range strings.Lines(code) {
		if strings.TrimSpace(line) != "" {
			a.lines++
		}
	}
	for i := 0; i < len(waits); i += 2 {
		require.Contains(t, code, waits[i])
	}
	code = strings.NewReplacer(waits...).Replace(code)
	require.NoError(t, os.WriteFile(filepath.Join(a.dir, name), []byte(code), 0o600))
}

func (a *application) addTestdata(t *testing.T, name string) {
	code, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(a.dir, strings.TrimSuffix(name, ".txt")), code, 0o600))
}

func cached(t *testing.T, path ...string) string {
	found, err := installed.Cached(path...)
	require.NoError(t, err, "run .ci/deps queues")
	return found
}

func inTree(t *testing.T, path string) string {
	found, err := filepath.Abs(filepath.Join(treeRoot, path))
	require.NoError(t, err)
	return found
}

// hasNone returns a function that reports whether none of the keys exists.
func hasNone(t *testing.T, server *redistest.Server, keys ...string) func() bool {
	return func() bool {
		existing, err := server.Client.Exists(t.Context(), keys...).Result()
		return err == nil && existing == 0
	}
}

func installCelery(t *testing.T) *application {
	section, server := guideSection(t, "Celery"), redistest.Start(t, false, "--auto-aof-rewrite-percentage", "0")
	a := &application{
		dir: t.TempDir(),
		env: []string{
			"REDIS_URL=" + server.URL(), "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + inTree(t, "clients/python/src"),
		},
		producer:     pythonProducer(t, "import exports", "exports.start_export"),
		worker:       celeryWorker(t, section),
		isDrained:    hasNone(t, server, "celery", "unacked"),
		ignoresKills: true,
		lostMessages: func(t *testing.T) []string { return lostByCelery(t, server) },
	}
	a.addTestdata(t, "myapp.py")
	a.addSample(t, "exports.py", section.Sample("python"), "countdown=5", "countdown=1",
		`"visibility_timeout": 300`, `"visibility_timeout": 20, "unacked_mutex_expire": 20`)
	return a
}

// lostByCelery finds the messages that were pushed, and never recorded as unacknowledged. A Celery
// worker pops a message before it records it, so a kill in between loses that message.
func lostByCelery(t *testing.T, server *redistest.Server) []string {
	config, err := server.Client.ConfigGet(t.Context(), "dir").Result()
	require.NoError(t, err)
	files, _ := filepath.Glob(filepath.Join(config["dir"], "*", "*.incr.aof"))
	require.Len(t, files, 1)
	log, err := os.ReadFile(files[0])
	require.NoError(t, err)
	const length = `\r\n\$\d+\r\n`
	push := `[LR]PUSH` + length + `celery` + length + `(.*"delivery_tag": "([\w-]+)".*)`
	record := `HSET` + length + `unacked` + length + `([\w-]+)`
	lost := make(map[string]string) // by delivery tag
	for _, m := range regexp.MustCompile(push+"|"+record).FindAllStringSubmatch(string(log), -1) {
		if message, pushed, recorded := m[1], m[2], m[3]; pushed != "" {
			lost[pushed] = message
		} else {
			require.Contains(t, lost, recorded, "want a push before each record")
			delete(lost, recorded)
		}
	}
	return slices.Collect(maps.Values(lost))
}

func pythonProducer(t *testing.T, imports, start string) []string {
	return []string{cached(t, "celery", "bin", "python"), "-c", imports + ", myapp; myapp.produce(" + start + ")"}
}

func celeryWorker(t *testing.T, section markdown.Document) []string {
	command := strings.Fields(section.Sample("sh"))
	command[0] = cached(t, "celery", "bin", command[0])
	return append(command, "--concurrency=3", "--loglevel=info", "--without-mingle", "--without-gossip")
}

func installBullMQ(t *testing.T) *application {
	section, server := guideSection(t, "BullMQ"), redistest.Start(t, false)
	a := &application{
		dir: t.TempDir(),
		env: []string{"REDIS_URL=" + server.URL()},
		producer: []string{"node", "--input-type=module", "-e",
			"import { startExport } from './exports.mjs'; import { produce } from './myapp.mjs'; await produce(startExport);"},
		worker:    strings.Fields(section.Sample("sh")),
		isDrained: hasNone(t, server, "bull:exports:wait", "bull:exports:active", "bull:exports:delayed"),
	}
	modules := filepath.Join(a.dir, "node_modules")
	require.NoError(t, os.Mkdir(modules, 0o700))
	require.NoError(t, os.Symlink(cached(t, "bullmq", "node_modules", "bullmq"), filepath.Join(modules, "bullmq")))
	require.NoError(t, os.Symlink(inTree(t, "clients/javascript"), filepath.Join(modules, "lockd")))
	a.addTestdata(t, "myapp.mjs")
	samples := section.Samples("js")
	require.Len(t, samples, 2)
	a.addSample(t, "exports.mjs", samples[0], "backoff: 5000", "backoff: 1000")
	a.addSample(t, "worker.mjs", samples[1], "Date.now() + 5000", "Date.now() + 1000",
		"concurrency: 4", "concurrency: 4, lockDuration: 10_000, stalledInterval: 2000")
	return a
}

func installRiver(t *testing.T) *application {
	db := startPostgreSQL(t)
	migrator, err := rivermigrate.New(riverpgxv5.New(db), nil)
	require.NoError(t, err)
	_, err = migrator.Migrate(t.Context(), rivermigrate.DirectionUp, nil)
	require.NoError(t, err)

	dir := t.TempDir()
	program := filepath.Join(dir, "exports")
	a := &application{
		dir:      dir,
		env:      []string{"DATABASE_URL=" + db.Config().ConnString()},
		producer: []string{program, "produce"},
		worker:   []string{program},
		isDrained: func() bool {
			var left int
			err := db.QueryRow(t.Context(), "SELECT count(*) FROM river_job WHERE finalized_at IS NULL").Scan(&left)
			return err == nil && left == 0
		},
	}
	a.addTestdata(t, "myapp.go.txt")
	a.addSample(t, "exports.go", guideSection(t, "River").Sample("go"), "5 * time.Second", "time.Second",
		"5 * time.Minute", "20 * time.Second", "6 * time.Minute", "21 * time.Second")
	kit.Run(t, "go", "build", "-o", program, filepath.Join(dir, "exports.go"), filepath.Join(dir, "myapp.go"))
	return a
}

func startPostgreSQL(t *testing.T) *pgxpool.Pool {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	require.NotEmpty(t, found, "want Debian's PostgreSQL: run .ci/deps queues")
	data, err := os.MkdirTemp("", "postgresql") // other users cannot access t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(data) })
	var user *syscall.Credential
	if os.Getuid() == 0 { // PostgreSQL refuses root
		const unprivileged = 65534
		user = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
		require.NoError(t, os.Chown(data, unprivileged, unprivileged))
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[0]), name), append(args, "-D", data)...)
		cmd.Dir = data
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	out, err := command("initdb", "--no-sync", "--auth=trust", "--username=test").CombinedOutput()
	require.NoError(t, err, string(out))
	port := porttest.Port(t)
	server := servers.LaunchCmd(t, command("postgres", "-F", "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-k", data))
	t.Cleanup(server.Interrupt) // a killed server would leave its shared memory behind

	db, err := pgxpool.New(t.Context(), fmt.Sprintf("postgres://test@127.0.0.1:%d/postgres", port))
	require.NoError(t, err)
	t.Cleanup(db.Close)
	server.Await(t, "PostgreSQL accepts connections", func() bool { return db.Ping(t.Context()) == nil })
	return db
}

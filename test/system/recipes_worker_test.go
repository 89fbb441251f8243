//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// goHandoff is a program that runs the request's sample, or with a ticket the worker's.
const goHandoff = `package main
import (
	"context"; "fmt"; "log"; "os"; "time"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)
var ticket = os.Getenv("ticket")
func work(ctx context.Context) error { fmt.Println("working"); return ctx.Err() }
func enqueue(_ context.Context, ticket string) error { fmt.Println(ticket); return nil }
func request(ctx context.Context) error {
%s}
func worker(ctx context.Context) error {
%s}
func main() {
	sample := request
	if ticket != "" {
		sample = worker
	}
	if err := sample(context.Background()); err != nil {
		log.Fatal(err)
	}
}`

// Each worker of the recipe resumes the ticket of another language's request.
func TestRecipeHandToWorker(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), sampleDirectory(t)
	connect := markdown.Read(t, "../../docs/guide/tasks.md").Section("Connect")
	section := markdown.Read(t, recipesPage).Section("Hand a lock to a worker")
	code := func(language string, sample int) string {
		return connect.Sample(language) + section.Samples(language)[sample]
	}
	source := filepath.Join(t.TempDir(), "handoff.go")
	writeFile(t, source, fmt.Sprintf(goHandoff, code("go", 0), code("go", 1)))
	program := []string{kit.Build(t, source)}
	python := func(sample int) []string {
		return []string{"python3", "-B", "-c", "import os\nticket, enqueue = os.environ['ticket'], print\n" +
			"def work(): print('working')\n" + code("python", sample)}
	}
	js := func(sample int) []string {
		return []string{"node", "--input-type=module", "-e", "const { ticket } = process.env, enqueue = console.log;\n" +
			"const work = async () => console.log('working');\n" + code("js", sample)}
	}
	run := func(command []string, ticket string) (code int, stdout, stderr string) {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "ticket="+ticket, "LOCKD_ENDPOINTS="+n.Address,
			"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		p := start(t, cmd)
		return p.wait(t), p.Stdout.String(), p.Stderr.String()
	}
	for _, c := range []struct{ request, worker []string }{
		{program, python(1)}, {python(0), js(1)}, {js(0), program}, {program, []string{"sh", "-ec", section.Sample("sh")}},
	} {
		code, ticket, stderr := run(c.request, "")
		require.Zero(t, code, stderr)
		code, _, _ = run(c.request, "")
		require.NotZero(t, code, "a second request while the lock is detached")
		code, stdout, stderr := run(c.worker, strings.TrimSpace(ticket))
		require.Zero(t, code, stderr)
		require.Equal(t, "working\n", stdout)
		code, stdout, _ = run(c.worker, ticket)
		require.NotZero(t, code, "a duplicate")
		require.Empty(t, stdout)
	}
}

//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

const recipesPage = "../../docs/guide/recipes.md"

// A recipe runs the samples of one section of docs/guide/recipes.md against a node of its own.
type recipe struct {
	t       *testing.T
	node    *node
	dir     string
	samples []string
}

// newRecipe creates the scripts that the samples call. Each appends "$ID" to the file log, and then
// runs until the file go or go-$ID exists.
func newRecipe(t *testing.T, title string, scripts ...string) *recipe {
	t.Parallel()
	r := &recipe{t: t, node: startNode(t), dir: t.TempDir()}
	r.samples = markdown.Read(t, recipesPage).Section(title).Samples("sh")
	writeFile(t, filepath.Join(r.dir, "log"), "")
	for _, script := range scripts {
		writeScript(t, filepath.Join(r.dir, script),
			`echo "$ID$1" >>log; until [ -e go ] || [ -e "go-$ID" ]; do sleep 0.1; done`)
	}
	return r
}

// start starts a sample, with an argument and variables.
func (r *recipe) start(sample int, argument string, variables ...string) *process {
	code := strings.ReplaceAll(r.samples[sample], "127.0.0.1:7600", r.node.Address)
	cmd := exec.Command("sh", "-c", code, "sample", argument)
	cmd.Dir = r.dir
	cmd.Env = slices.Concat(os.Environ(), variables,
		[]string{"LOCKD_ENDPOINTS=" + r.node.Address, "PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH")})
	return start(r.t, cmd)
}

// started returns the IDs of the scripts that have started, in order.
func (r *recipe) started() []string {
	return strings.Fields(readFile(r.t, filepath.Join(r.dir, "log")))
}

func (r *recipe) show(name string) (s lockState) {
	mustQuery(r.t, &s, "show", name, "--endpoints", r.node.Address)
	return s
}

func (r *recipe) awaitStarted(n int) {
	kit.WaitFor(r.t, fmt.Sprint(n, " scripts to start"), func() bool { return len(r.started()) >= n })
}

func (r *recipe) awaitWaiters(name string, n int) {
	poll(r.t, fmt.Sprint(n, " waiters of ", name), func() bool { return len(r.show(name).Waiters) == n })
}

// finish lets the scripts end, and checks that the samples succeed.
func (r *recipe) finish(all ...*process) {
	writeFile(r.t, filepath.Join(r.dir, "go"), "")
	for _, p := range all {
		p.assertExit(r.t, 0)
	}
}

func TestRecipeNewestBuild(t *testing.T) {
	r := newRecipe(t, "Only the newest build deploys", "deploy.sh")
	builds := map[int]*process{}
	for i, number := range []int{40, 42, 44, 41, 43} {
		builds[number] = r.start(0, "", fmt.Sprint("CI_PIPELINE_IID=", number), fmt.Sprint("ID=", number))
		r.awaitStarted(1)
		r.awaitWaiters("deploy", i)
	}
	r.finish(builds[40], builds[44])
	for _, outdated := range []int{41, 42, 43} {
		builds[outdated].assertExit(t, 79)
	}
	assert.Equal(t, []string{"40", "44"}, r.started())
}

func TestRecipeUrgentRun(t *testing.T) {
	r := newRecipe(t, "An urgent run goes first", "test.sh", "hotfix.sh")
	var all []*process
	for i := range 4 {
		all = append(all, r.start(0, "", fmt.Sprint("ID=test", i)))
		r.awaitStarted(1)
		r.awaitWaiters("queue/staging", i)
	}
	all = append(all, r.start(1, "", "ID=hotfix"))
	r.awaitWaiters("staging", 1)
	r.finish(all...)
	assert.Equal(t, []string{"test0", "hotfix", "test1", "test2", "test3"}, r.started())
}

func TestRecipeFreeze(t *testing.T) {
	r := newRecipe(t, "Freeze all deployments", "deploy.sh", "hotfix.sh")
	anna := []string{"LOCKD_WHO=anna", "XDG_STATE_HOME=" + r.dir, "ID=hotfix"}
	deploy := func(service, id string) *process { return r.start(0, "", "SERVICE="+service, "ID="+id) }
	end := func(id string, p *process) {
		writeFile(t, filepath.Join(r.dir, "go-"+id), "")
		p.requireExit(t, 0)
	}
	running := deploy("web", "running")
	r.awaitStarted(1)
	parallel := deploy("api", "parallel")
	r.awaitStarted(2)
	queued := deploy("web", "queued")
	r.awaitWaiters("deploy/web", 1)

	freeze := r.start(1, "", anna...)
	r.awaitWaiters("deploy", 1)
	early := deploy("db", "early")
	requireShownInRecipe(t, early, "a writer is ahead in the queue: for anna")
	end("running", running)
	end("parallel", parallel)
	r.awaitStarted(3)
	require.Len(t, r.show("deploy").Waiters, 2, "the freeze waits for the deployment that was queued")
	end("queued", queued)
	freeze.requireExit(t, 0)

	late := deploy("web", "late")
	requireShownInRecipe(t, late, "held by anna")
	end("hotfix", r.start(2, "", anna...))
	r.samples = append(r.samples, "lockd run deploy/web -- ./deploy.sh")
	end("careless", r.start(len(r.samples)-1, "", "ID=careless"))
	require.Equal(t, []string{"running", "parallel", "queued", "hotfix", "careless"}, r.started())

	r.finish(r.start(3, "", anna...), early, late)
	assert.ElementsMatch(t, []string{"early", "late"}, r.started()[5:])
}

// requireShownInRecipe waits until a process explains its wait with text. The recipes must show
// that line, apart from its times.
func requireShownInRecipe(t *testing.T, p *process, text string) {
	t.Helper()
	line := regexp.MustCompile(`lockd: waiting for .*` + text + `.*\n`)
	p.Await(t, "the log has "+text, func() bool { return line.MatchString(p.Stderr.String()) })
	varying := regexp.MustCompile(`(\d+ \w+ (\d{4} )?)?\d\d:\d\d`)
	shown, printed := line.FindString(markdown.Read(t, recipesPage).Text()), line.FindString(p.Stderr.String())
	require.Equal(t, varying.ReplaceAllString(shown, "_"), varying.ReplaceAllString(printed, "_"))
}

func TestRecipeTenants(t *testing.T) {
	r := newRecipe(t, "Two tasks for each tenant, and ten in all", "task.sh")
	var all []*process
	submit := func(tenant string, tasks int) {
		for range tasks {
			all = append(all, r.start(0, "", "TENANT="+tenant, "ID="+tenant))
		}
	}
	submit("a", 6)
	r.awaitStarted(2)
	r.awaitWaiters("tenants/a", 4)
	for _, tenant := range []string{"b", "c", "d", "e"} {
		submit(tenant, 2)
	}
	r.awaitStarted(10)
	submit("f", 3)
	r.awaitWaiters("tasks", 2)
	r.awaitWaiters("tenants/f", 1)
	assert.ElementsMatch(t, strings.Split("aabbccddee", ""), r.started())
	r.finish(all...)
}

// Tasks end only when the test lets them, and it counts the running ones only once all others are
// in a queue.
func TestRecipeLowerLimit(t *testing.T) {
	r := newRecipe(t, "Lower a limit during a backlog", "task.sh")
	const task, throttle, restore = 0, 1, 2 // the samples
	awaitBacklog := func(n int) {
		poll(t, fmt.Sprint(n, " waiters in all"), func() bool {
			return len(r.show("queue/api").Waiters)+len(r.show("api").Waiters) == n
		})
	}
	var all []*process
	for i := range 22 {
		all = append(all, r.start(task, "", fmt.Sprint("ID=", i)))
	}
	r.awaitStarted(10)
	awaitBacklog(12)
	first := r.started()
	require.Len(t, first, 10, "the running tasks at first")

	operator := r.start(throttle, "")
	awaitBacklog(13)
	for _, id := range first {
		writeFile(t, filepath.Join(r.dir, "go-"+id), "")
	}
	r.awaitStarted(12)
	poll(t, "two tasks to run, and ten to wait", func() bool {
		require.LessOrEqual(t, len(r.started())-len(first), 2, "the running tasks after the operator's request")
		return len(r.show("api").Waiters) == 8 && len(r.show("queue/api").Waiters) == 2
	})
	operator.requireExit(t, 0)

	r.start(restore, "").requireExit(t, 0)
	r.awaitStarted(20)
	awaitBacklog(2)
	assert.Len(t, r.started()[len(first):], 10, "the running tasks after the release")
	r.finish(all...)
}

// A busy host can only make the calls take longer.
func TestRecipeRate(t *testing.T) {
	r := newRecipe(t, "Five calls a second", "call.sh")
	var all []*process
	for range 16 {
		all = append(all, r.start(0, "", "ID=call"))
	}
	r.awaitStarted(5)
	r.awaitWaiters("api", 11)
	began := time.Now()
	r.finish(all...)
	assert.Len(t, r.started(), 16)
	assert.GreaterOrEqual(t, time.Since(began), 2*time.Second, "the eleventh waiter belongs to the third second")
}

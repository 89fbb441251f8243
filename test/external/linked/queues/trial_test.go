//go:build external && linux

package queues

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

const (
	workerCount = 3
	// longPartition ends a worker's session.
	longPartition = lockapi.DefaultTTL + 3*time.Second
	// stuckAfter is far above the several redeliveries that one job can need.
	stuckAfter = 10 * time.Minute
)

// A trial runs an application's producer and workers, and gives them their orders.
type trial struct {
	t        *testing.T // outlives the subtests
	app      *application
	lockd    *servers.Lockd
	rival    *lockapi.Client
	url      string
	requests chan int // IDs of exports, for the producer
	hosts    []*host  // the workers', and then the producer's

	mu          sync.Mutex // guards the fields below, and the hosts, processes and jobs
	processes   []*process
	jobs        []*job // by ID
	kills       int
	workerKills int // of whole process groups
	partitions  int
}

// A host runs one process at a time, and has its own link to lockd.
type host struct {
	command []string
	current *process
	link    *tcpproxy.Proxy
	cuts    int // partitions in progress
	healed  time.Time
}

// A process leads a process group. A Celery worker's group also has its pool.
type process struct {
	*launcher.Process
	host   *host
	killed map[int]bool // by PID
}

// An actor is the member of a process group that has reported an event.
type actor struct {
	*process
	pid int
}

func (a actor) isKilled() bool { return a.killed[a.pid] || a.killed[a.PID()] }

func newTrial(t *testing.T, app *application) *trial {
	tr := &trial{t: t, app: app, lockd: servers.StartLockd(t, 1), requests: make(chan int, 2*(*jobCount)+100)}
	address := tr.lockd.Nodes[0].Address
	var err error
	tr.rival, err = lockapi.Open(t.Context(), "lockd://"+address, lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	t.Cleanup(func() { _ = tr.rival.Close(t.Context()) })

	mux := http.NewServeMux()
	mux.HandleFunc("/{process}/next", tr.serveNext)
	mux.HandleFunc("/{process}/{kind}", tr.serveEvent)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	tr.url = server.URL

	for _, command := range append(slices.Repeat([][]string{app.worker}, workerCount), app.producer) {
		link := servers.Proxy(t, func(c *tcpproxy.Conn) { c.Forward(address, nil) })
		tr.hosts = append(tr.hosts, &host{command: command, link: link})
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, h := range tr.hosts {
		tr.launch(t, h)
	}
	return tr
}

func (tr *trial) launch(t *testing.T, h *host) {
	cmd := exec.Command(h.command[0], h.command[1:]...)
	cmd.Dir = tr.app.dir
	cmd.Env = slices.Concat(os.Environ(), tr.app.env, []string{
		"LOCKD_CONFIG=/dev/null", "LOCKD_ENDPOINTS=" + h.link.Address(), "LOCKD_ENDPOINTS_ONLY=true",
		fmt.Sprintf("TRIAL_URL=%s/%d", tr.url, len(tr.processes)),
	})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	started, err := launcher.Start(cmd)
	require.NoError(t, err)
	tr.t.Cleanup(func() {
		if started.Running() {
			_ = syscall.Kill(-started.PID(), syscall.SIGKILL)
		}
		<-started.Exited()
	})
	h.current = &process{Process: started, host: h, killed: make(map[int]bool)}
	tr.processes = append(tr.processes, h.current)
}

// await restarts the killed processes until a condition is met. It calls both functions under mu.
func (tr *trial) await(t *testing.T, met func() bool, describe func() string) {
	t.Helper()
	deadline := time.Now().Add(stuckAfter)
	poll := func() bool {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for _, h := range tr.hosts {
			if p := h.current; !p.Running() {
				require.True(t, p.killed[p.PID()], "%v has exited:\n%s", h.command, p.Output())
				tr.launch(t, h)
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", stuckAfter, describe())
		}
		return met()
	}
	for ticks := time.Tick(100 * time.Millisecond); !poll(); {
		<-ticks
	}
}

func (tr *trial) serveNext(w http.ResponseWriter, r *http.Request) {
	select {
	case id := <-tr.requests:
		fmt.Fprint(w, id)
	case <-r.Context().Done():
	}
}

func (tr *trial) serveEvent(w http.ResponseWriter, r *http.Request) {
	number := func(text string) int {
		n, _ := strconv.Atoi(text) // not every event has every field
		return n
	}
	tr.mu.Lock()
	j := tr.jobs[number(r.FormValue("id"))]
	e := event{
		kind: r.PathValue("kind"), stage: r.FormValue("stage"), at: time.Now(),
		actor:   actor{tr.processes[number(r.PathValue("process"))], number(r.FormValue("pid"))},
		attempt: number(r.FormValue("attempt")), token: lockapi.Token(number(r.FormValue("token"))),
	}
	if e.actor.isKilled() { // the report was in flight
		tr.mu.Unlock()
		return
	}
	isFirst := len(j.events) == 0
	o := j.record(e)
	if ticket := r.FormValue("ticket"); ticket != "" {
		j.key = ticket[strings.LastIndex(ticket, ".")+1:]
	}
	tr.mu.Unlock()

	if isFirst && j.lock != "" {
		tr.queueRival(j)
	}
	_, _ = io.WriteString(w, string(tr.execute(o, j, e.actor, r))) // fails after a kill
}

// execute does the test's part of an order, and returns the application's part.
func (tr *trial) execute(o order, j *job, a actor, r *http.Request) order {
	switch o {
	case revoke:
		out, err := exec.Command(tr.lockd.Binary, "revoke", "--force", j.lock,
			"--endpoints", tr.lockd.Nodes.Endpoints()).CombinedOutput()
		assert.NoError(tr.t, err, string(out))
	case wait, waitAndFail:
		select {
		case <-j.released:
		case <-r.Context().Done():
		}
	case killProcess, killWorker:
		tr.mu.Lock()
		defer tr.mu.Unlock()
		if o == killWorker {
			a.pid = a.PID()
		}
		tr.kill(a)
	case partition, hang:
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.cut(a.host, longPartition)
	case proceed, fail, twice:
	}
	switch o {
	case revoke, wait, partition:
		return proceed
	case waitAndFail:
		return fail
	default:
		return o
	}
}

// queueRival returns once the rival waits for a job's lock.
func (tr *trial) queueRival(j *job) {
	pending := tr.rival.Mutex(j.lock).AcquireAsync(tr.t.Context())
	go func() {
		if grant, err := pending.Result(); err == nil {
			tr.mu.Lock()
			defer tr.mu.Unlock()
			j.record(event{kind: "free", token: grant.Token, at: time.Now()})
		}
	}()
	for ticks := time.Tick(5 * time.Millisecond); ; <-ticks {
		info, err := tr.rival.Inspect(tr.t.Context(), j.lock)
		if !assert.NoError(tr.t, err) || info.WaiterCount > 0 {
			return
		}
		select {
		case <-pending.Done():
			return
		default:
		}
	}
}

// kill sends SIGKILL to a pool's process, or to a whole group if the actor leads that.
func (tr *trial) kill(a actor) {
	if a.isKilled() {
		return
	}
	target := a.pid
	if a.pid == a.PID() {
		target = -a.pid
		tr.workerKills++
	}
	a.killed[a.pid] = true
	assert.NoError(tr.t, syscall.Kill(target, syscall.SIGKILL))
	tr.kills++
	// A client needs some time to reconnect.
	isCutOff := a.host.cuts > 0 || time.Since(a.host.healed) < lockapi.DefaultTTL/2
	for _, j := range tr.jobs {
		j.noteKill(a.process, isCutOff)
	}
}

// cut holds back a host's traffic with lockd. The last partition to end resets its connections.
func (tr *trial) cut(h *host, d time.Duration) {
	tr.partitions++
	h.cuts++
	h.link.SetFrozen(true)
	time.AfterFunc(d, func() {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		h.cuts--
		if h.cuts == 0 {
			h.link.Reset()
			h.link.SetFrozen(false)
			h.healed = time.Now()
		}
	})
}

// stop checks that the workers exit cleanly after SIGTERM, and that no log shows a ticket.
func (tr *trial) stop(t *testing.T) {
	for _, h := range tr.hosts[:workerCount] {
		p := h.current
		p.Signal(syscall.SIGTERM)
		(&servers.Process{Process: p.Process}).Await(t, "a worker exits", func() bool { return !p.Running() })
		// A worker that has only just restarted has no signal handler yet.
		status := p.Cmd.ProcessState.Sys().(syscall.WaitStatus)
		assert.True(t, status.ExitStatus() == 0 || status.Signal() == syscall.SIGTERM, "%v:\n%s", status, p.Output())
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, p := range tr.processes {
		output := p.Output()
		for _, j := range tr.jobs {
			assert.False(t, j.key != "" && strings.Contains(output, j.key), "a log shows the ticket of %s", j.lock)
		}
	}
}

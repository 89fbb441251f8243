//go:build root

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
	"github.com/lockd-io/lockd/test/kit/revision"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// keptTTL is the TTL of sessions that must survive an upgrade. It outlasts a busy host's stalls.
const keptTTL = 30 * time.Second

// A library is a program that uses one of the previous release's client libraries. It holds one
// lock throughout, and works under another that it has resumed.
type library struct {
	name    string
	command []string

	*clientdriver.Process
	kept        *clientdriver.Grant
	resumed     *clientdriver.Grant
	ticket      string        // of resumed
	checks      int           // how often check has passed
	longestWait time.Duration // for the counter; read it after that has stopped
}

// previousLibraries returns a program for each library, which is not started.
func previousLibraries(t *testing.T) []*library {
	for _, interpreter := range []string{"python3", "node"} {
		_, err := exec.LookPath(interpreter)
		require.NoError(t, err, "install %s: the previous release's clients must be tested", interpreter)
	}
	source, err := revision.PreviousRelease()
	require.NoError(t, err)
	python := filepath.Join(source, "clients/python/tests/driver.py")
	return []*library{
		{name: "Go", command: []string{servers.PreviousGoDriver(t)}},
		{name: "Python", command: []string{"python3", "-B", "-S", python}},
		{name: "asyncio", command: []string{"python3", "-B", "-S", python, "--asyncio"}},
		{name: "JavaScript", command: []string{"node", filepath.Join(source, "clients/javascript/test/driver.js")}},
	}
}

// start acquires the kept lock, and then contends for the counter.
func (l *library) start(c *cluster, load *counter) {
	t := c.t
	var err error
	l.Process, err = clientdriver.Start(clientdriver.Options{Command: l.command})
	require.NoError(t, err, l.name)
	t.Cleanup(l.Kill)
	_, err = l.Connect(t.Context(), c.all().Addresses(), keptTTL)
	require.NoError(t, err, l.name)
	l.kept, err = l.acquire(t.Context(), "kept/"+l.name, nil)
	require.NoError(t, err, l.name)
	l.ticket = l.detach(t, "resumed/"+l.name)
	l.resumed, err = l.Acquire(t.Context(), clientdriver.Request{Ticket: l.ticket})
	require.NoError(t, err, l.name)
	require.NotNil(t, l.resumed, "%s cannot resume its own ticket", l.name)
	load.add(l.name, func() (err error) {
		for err == nil && !load.isStopped() {
			err = l.count(t.Context(), load)
		}
		return err
	})
}

func (l *library) acquire(ctx context.Context, name string, job *clientdriver.Job) (*clientdriver.Grant, error) {
	grant, err := l.Acquire(ctx, clientdriver.Request{
		Locks: []clientdriver.Lock{{Name: name}}, WaitMillis: waitTimeout.Milliseconds(), Job: job,
	})
	if grant == nil {
		return nil, errors.Join(fmt.Errorf("%s was not acquired", name), err)
	}
	return grant, nil
}

func releaseHeld(ctx context.Context, grant *clientdriver.Grant) error {
	if held, err := grant.Release(ctx); !held {
		return errors.Join(fmt.Errorf("the lock with token %d was lost", grant.Tokens[0]), err)
	}
	return nil
}

func (l *library) count(ctx context.Context, load *counter) error {
	began := time.Now()
	grant, err := l.acquire(ctx, "counter", nil)
	if err != nil {
		return err
	}
	l.longestWait = max(l.longestWait, time.Since(began))
	return errors.Join(load.increment(l.name, uint64(grant.Tokens[0])), releaseHeld(ctx, grant))
}

// check checks that the program still holds its locks, finds its last value and stores another,
// runs a job, and hands a lock to a worker.
func (l *library) check(t *testing.T, command *previousCommand) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	ask := func(r clientdriver.Request) clientdriver.Response {
		response, err := l.Send(r).Wait(ctx)
		require.NoError(t, err, "%s: %s", l.name, r.Op)
		return response
	}
	kept, job := "kept/"+l.name, "job/"+l.name
	require.True(t, ask(clientdriver.Request{Op: "check", Grant: l.kept.ID}).OK, "%s has lost its lock", l.name)
	require.True(t, ask(clientdriver.Request{Op: "inspect", Name: kept}).OK, "%s sees no holder", l.name)
	command.requireHolder(kept, uint64(l.kept.Tokens[0]))

	require.Equal(t, strings.Repeat("+", l.checks), ask(clientdriver.Request{Op: "load", Name: kept}).Value, l.name)
	l.checks++
	require.True(t, ask(clientdriver.Request{Op: "store", Grant: l.kept.ID, Value: strings.Repeat("+", l.checks)}).OK)

	run, err := l.acquire(ctx, job, &clientdriver.Job{Name: job, Schedule: "0 0 1 1 *", TZ: "UTC", Force: true})
	require.NoError(t, err, l.name)
	require.NoError(t, releaseHeld(ctx, run), l.name)
	command.requireSuccess(job, uint64(run.Tokens[0]))
	l.checkTickets(t, command.cluster)
}

// A previousCommand is the previous release's lockd as a client. It holds one lock throughout.
type previousCommand struct {
	*cluster
	program string
	holder  *process
	token   uint64
	release func() error
}

func startPreviousCommand(c *cluster, program string) *previousCommand {
	cmd := exec.Command(program, "run", "--endpoints", c.endpoints(), "--ttl", keptTTL.String(), "kept/command", "--",
		"sh", "-c", "echo $LOCKD_TOKEN; cat")
	stdin, err := cmd.StdinPipe()
	require.NoError(c.t, err)
	holder := start(c.t, cmd)
	holder.awaitOutput(c.t, "\n")
	return &previousCommand{c, program, holder, number(c.t, holder.Stdout.String()), stdin.Close}
}

// output runs the command with all nodes as its endpoints, unless args has others.
func (p *previousCommand) output(args ...string) string {
	p.t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(p.t.Context(), p.program, args...)
	cmd.Env = append(cmd.Environ(), "LOCKD_ENDPOINTS="+p.endpoints())
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(p.t, err, "the previous release's lockd %q:\n%s%s", args, out, stderr.String())
	return string(out)
}

func (p *previousCommand) query(response any, args ...string) {
	p.t.Helper()
	require.NoError(p.t, json.Unmarshal([]byte(p.output(append(args, "--json")...)), response))
}

func (p *previousCommand) requireHolder(name string, token uint64) {
	p.t.Helper()
	var lock lockState
	p.query(&lock, "show", name)
	require.Len(p.t, lock.Holders, 1, "the holders of %s", name)
	require.Equal(p.t, fmt.Sprint(token), lock.Holders[0].Token, name)
}

func (p *previousCommand) requireSuccess(job string, token uint64) {
	p.t.Helper()
	var found struct {
		LastSuccess struct{ Token string } `json:"last_success"`
	}
	p.query(&found, "jobs", job)
	require.Equal(p.t, fmt.Sprint(token), found.LastSuccess.Token, "the last success of %s", job)
}

// check checks that the command still holds its lock. Through one node, it then reads the status
// and runs a job that stores a value.
func (p *previousCommand) check(n *node) {
	p.t.Helper()
	require.True(p.t, p.holder.Running(), "lockd run has lost its lock:\n%s", p.holder.Output())
	p.requireHolder("kept/command", p.token)
	through := "--endpoints=" + n.Address
	var s status
	p.query(&s, "status", through)
	require.Len(p.t, s.Nodes, len(p.nodes))
	require.Contains(p.t, p.output("ls", through), "kept/command")
	token := p.output("run", through, "--job", "job/command", "job/command", "--", "sh", "-c",
		`"$0" value job/command --set $LOCKD_TOKEN && printf %s $LOCKD_TOKEN`, p.program)
	require.Equal(p.t, token, p.output("value", through, "job/command"))
	p.requireSuccess("job/command", number(p.t, token))
}

package conformance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// helper is a caller of the first client that no scenario uses.
const helper = "suite"

// A play is one attempt at an expanded scenario.
type play struct {
	t       *trial
	topic   *topicRun
	idle    func() // lets the next scenario start
	process *clientdriver.Process
	net     *network // only if the scenario has an outage
	revokes bool

	clients map[bool]*client              // by whether it is X's
	last    map[string]*clientdriver.Call // by caller
	token   clientdriver.Token            // the last that a step has read
}

func newPlay(t *trial, r *topicRun, idle func()) *play {
	return &play{
		t: t, topic: r, idle: idle, process: r.process,
		clients: map[bool]*client{}, last: map[string]*clientdriver.Call{},
	}
}

func (p *play) run(s scenario) {
	t := p.t
	defer p.stop()
	p.revokes = s.revokes()
	if t.node != nil {
		t.setRate(0) // so only the client can free a lock
		p.net = newNetwork(t, 1)
		t.must(p.net.listen())
	}
	for _, r := range s.rows {
		step, err := parseStep(r.text, t.ttl)
		t.must(err)
		for i, l := range step.Locks {
			if l.Name != "" {
				step.Locks[i].Name = t.prefix + l.Name
			}
		}
		want := cmp.Or(r.except[p.topic.language], r.want)
		missing := p.fallback(r)
		if missing.capability != "" {
			want = missing.want
		}
		t.note("step", "%s", r.text)
		p.checkBackend(step)
		want = p.observable(step, want)
		got := p.perform(step, want)
		if !isAmong(got, want) {
			t.exit(ending{
				verdict: verdict.Violated, detail: fmt.Sprintf("contract.txt:%d: %s: got %s; want %s", r.line, r.text, got, want),
				retry: t.ttl < longTTL || got == "unavailable" || got == "no response" && t.attempt == 1,
			})
		}
		if missing.capability != "" {
			p.endUnsupported(missing.capability)
		}
	}
}

// isAmong reports whether an outcome is one of those that want joins with "or".
func isAmong(got, want string) bool { return slices.Contains(strings.Split(want, " or "), got) }

// perform returns a step's outcome. want only tells it what to wait for.
func (p *play) perform(s clientdriver.Step, want string) string {
	t := p.t
	switch s.Verb {
	case "state":
		return p.state(s.Locks, want)
	case "pause":
		p.idle()
		t.sleep(time.Duration(*s.TimeoutMillis) * time.Millisecond)
	case "revoke":
		t.rival.revoke(p.nameOf(s.Locks[0]))
	case "outage":
		p.idle()
		p.net.setAll(dead)
		t.sleep(t.ttl)
	case "cut":
		p.net.setAll(dead)
	case "overload":
		p.idle()
		t.node.overloaded.Store(true)
	case "tokens":
		return p.ownership(s)
	case "mute", "unmute":
		t.node.mute.Store(s.Verb == "mute")
	case "recheck":
		return p.recheck(s, want)
	case "recovery":
		t.node.overloaded.Store(false)
		p.net.heal()
		return p.call(clientdriver.Step{
			Caller: helper, Verb: "acquire", Form: "plain", Hold: helper,
			Locks: []clientdriver.Lock{{Name: helper, Mode: "read"}},
		}, want)
	case "under":
		p.startUnder(s.Locks[0].Name)
	case "resume":
		return p.outcome(p.last[s.Caller])
	default:
		return p.call(s, want)
	}
	return "ok"
}

// recheck checks a grant until it is valid. If want is a loss, it gives the client a TTL in which
// to revive the grant wrongly.
func (p *play) recheck(s clientdriver.Step, want string) string {
	p.idle()
	s.Verb = "check"
	ctx, cancel := p.t.step()
	defer cancel()
	earliest := time.Now().Add(p.t.ttl)
	for {
		got := p.call(s, want)
		if got != "lost" || ctx.Err() != nil || want == "lost" && time.Now().After(earliest) {
			return got
		}
		p.t.sleep(pollInterval)
	}
}

// ownership reports whether the token that the program gets for each name is the service's for that
// lock.
func (p *play) ownership(s clientdriver.Step) string {
	ctx, cancel := p.t.step()
	defer cancel()
	r, err := p.clientOf(s.Caller).send(clientdriver.Request{Op: "step", Step: &s}).Wait(ctx)
	if err != nil {
		return err.Error()
	}
	var own []clientdriver.Token
	for _, l := range s.Locks {
		for _, h := range p.t.inspect(p.nameOf(l)).Holders {
			own = append(own, clientdriver.Token(h.Token))
		}
	}
	if !slices.Equal(r.Tokens, own) {
		return fmt.Sprintf("%v instead of %v", r.Tokens, own)
	}
	return "own"
}

// call has a caller perform a step.
func (p *play) call(s clientdriver.Step, want string) string {
	var before int
	if want == "queued" {
		before = p.waiters(s.Locks)
	}
	call := p.clientOf(s.Caller).send(clientdriver.Request{Op: "step", Step: &s})
	p.last[s.Caller] = call
	switch want {
	case "queued":
		p.t.poll("a new waiter", func() bool { return closed(call.Done()) || p.waiters(s.Locks) > before })
	case "waits":
		p.idle()
		p.t.sleep(overtakeTime)
	default:
		return p.outcome(call)
	}
	if closed(call.Done()) {
		return p.outcome(call)
	}
	return want
}

func (p *play) outcome(call *clientdriver.Call) string {
	ctx, cancel := p.t.step()
	defer cancel()
	r, err := call.Wait(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return "no response"
	case err != nil && strings.Contains(err.Error(), fullQueue):
		return "overloaded"
	case err != nil:
		p.t.note("client", "%v", err)
		return cmp.Or(clientdriver.Code(err), err.Error())
	case len(r.Tokens) > 0:
		order := cmp.Compare(r.Tokens[0], p.token)
		p.token = r.Tokens[0]
		return []string{"lower", "same", "higher"}[order+1]
	}
	return cmp.Or(r.Value, "ok")
}

func (p *play) clientOf(caller string) *client {
	isOther := caller == "X"
	if p.clients[isOther] == nil {
		connect := clientdriver.Request{Op: "connect", Endpoints: p.t.suite.Endpoints, TTLMillis: longTTL.Milliseconds()}
		if p.net != nil && !isOther {
			connect = p.net.connect()
		}
		if p.t.suite.Backend && p.revokes {
			connect.TTLMillis = p.t.ttl.Milliseconds()
		}
		c := &client{t: p.t, process: p.process, number: int(p.topic.clients.Add(1))}
		c.ask(connect)
		p.clients[isOther] = c
	}
	return p.clients[isOther]
}

// startUnder gives the scenario a process of its own, as lockd run would start it under a lock.
func (p *play) startUnder(name string) {
	ctx, cancel := p.t.step()
	defer cancel()
	g, err := p.t.real.client.Mutex(name).Acquire(ctx)
	p.t.must(err)
	program := p.t.suite.Program
	program.Env = append(slices.Clip(program.Env), "LOCKD_WITHIN=malformed "+g.Chain())
	process, err := clientdriver.Start(program)
	p.t.must(err)
	p.process = process
}

func (p *play) nameOf(l clientdriver.Lock) string { return strings.TrimPrefix(l.Name, p.t.prefix) }

func (p *play) waiters(locks []clientdriver.Lock) (n int) {
	for _, l := range locks {
		n += p.t.inspect(p.nameOf(l)).WaiterCount
	}
	return n
}

// state waits until each lock has the wanted state, because releases and withdrawals can continue
// in the background. A lock that is free will stay so.
func (p *play) state(locks []clientdriver.Lock, want string) (got string) {
	ctx, cancel := p.t.step()
	defer cancel()
	for _, l := range locks {
		for got = p.stateOf(l); !isAmong(got, want); got = p.stateOf(l) {
			if got == "free" || ctx.Err() != nil {
				return got
			}
			p.t.sleep(pollInterval)
		}
	}
	return got
}

func (p *play) stateOf(l clientdriver.Lock) string {
	info := p.t.inspect(p.nameOf(l))
	state := []string{"free", "held", fmt.Sprint("held by ", info.HolderCount)}[min(info.HolderCount, 2)]
	if info.WaiterCount > 0 {
		state += fmt.Sprintf(", %d waiting", info.WaiterCount)
	}
	return state
}

// stop ends the callers and closes the clients, which would otherwise keep dialing ports that later
// cases reuse.
func (p *play) stop() {
	var calls []*clientdriver.Call
	send := func(c *client, caller, verb string) {
		calls = append(calls, c.send(clientdriver.Request{Op: "step", Step: &clientdriver.Step{Caller: caller, Verb: verb}}))
	}
	delete(p.last, helper) // it ends with the process
	for caller := range p.last {
		send(p.clientOf(caller), caller, "quit")
	}
	for _, c := range p.clients {
		send(c, helper, "close")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(p.t.ctx), usualTimeout)
	defer cancel()
	for _, call := range calls {
		_, _ = call.Wait(ctx) // the scenario has its verdict
	}
	if p.process != p.topic.process {
		p.process.Kill()
	}
	if p.net != nil {
		p.net.close()
	}
}

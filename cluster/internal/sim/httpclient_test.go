package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An httpClient has no session. Processes acquire on its behalf, with an idempotency key. If it
// gets no response, it retries with the same key through another process. Half of the keys are
// remembered, since nonce is random.
type httpClient struct {
	sim     *simulation
	id      int
	clock   *hostClock
	owner   string
	key     api.Nonce // zero without a request
	want    api.LockSpec
	maxHold api.Duration
	grant   api.GrantID
	until   time.Duration // in local time
}

func (sim *simulation) addHTTPClient() {
	c := &httpClient{sim: sim, id: len(sim.httpClients), clock: sim.clientClock(), owner: pick(sim, "", "o")}
	sim.httpClients = append(sim.httpClients, c)
	c.scheduleAction()
}

func (c *httpClient) scheduleAction() {
	c.sim.after(c.sim.between(100*time.Millisecond, 1500*time.Millisecond), func() {
		switch {
		case c.grant != 0 && (c.sim.quiescing || c.sim.chance(2) || !c.believes()):
			c.release()
		case c.grant == 0 && c.key != (api.Nonce{}):
			c.acquire() // repeats the request
		case c.grant == 0 && !c.sim.quiescing:
			c.key, c.want = c.sim.nonce(), c.sim.randomWant(pick(c.sim, "a", "pool"))
			c.maxHold = api.Duration(c.sim.between(1500*time.Millisecond, 4*time.Second))
			c.acquire()
		}
		c.scheduleAction()
	})
}

func (c *httpClient) believes() bool { return c.grant != 0 && c.clock.read() < c.until }

// acquire sends the request through a random process.
func (c *httpClient) acquire() {
	p := c.sim.pickProcess()
	if p == nil || c.sim.quiescing {
		c.key = api.Nonce{}
		return
	}
	key, sent := c.key, c.clock.read()
	a := p.acquire(api.Command{
		Op: api.OpAcquire, Behalf: api.BehalfNobody, Nonce: key, Owner: c.owner, Specs: []api.LockSpec{c.want},
		Wait: api.Duration(pick(c.sim, 0, api.Second, 3*api.Second)), MaxHold: c.maxHold,
	})
	// The copy identifies the request: it has its key and, in until, when it was first sent.
	a.httpClient = &httpClient{sim: c.sim, id: c.id, key: key, until: sent}
}

// pickProcess returns a random process, or nil if that cannot serve requests now.
func (sim *simulation) pickProcess() *process {
	p := sim.processes[sim.rng.IntN(len(sim.processes))]
	if !p.active() || p.closing || p.pausedUntil > sim.now {
		return nil
	}
	return p
}

// receiveGrant handles the response to the request with this key, which was first sent at the local
// time sent.
func (c *httpClient) receiveGrant(key api.Nonce, sent time.Duration, r *api.Result) {
	if c.key != key || c.grant != 0 {
		return
	}
	c.grant = r.Grant
	c.until = deadline(sent, r.Until.Sub(r.At))
	if c.believes() {
		c.sim.checkLocalLeases()
	}
}

// receiveOver handles the response that the grant of the request with this key has ended.
func (c *httpClient) receiveOver(key api.Nonce) {
	if c.key == key && c.grant == 0 {
		c.key = api.Nonce{}
	}
}

// release releases the grant through a random process, or forgets it, so that its deadline ends it.
// Then a copy of the acquire may come that was delayed.
func (c *httpClient) release() {
	if copied := *c; c.sim.chance(3) {
		c.sim.after(c.sim.between(0, 3*time.Second), func() { copied.acquire() })
	}
	if p := c.sim.pickProcess(); p != nil {
		p.send(api.Command{
			Op: api.OpRelease, Grant: c.grant, Behalf: api.BehalfNobody, Specs: []api.LockSpec{{Name: c.want.Name}},
		})
	}
	c.grant, c.key = 0, api.Nonce{}
}

// acquireForOther acquires on behalf of another process's session, sometimes with a wrong secret.
func (p *process) acquireForOther() {
	other := p.sim.pickProcess()
	if other == nil || other.session == p.session {
		return
	}
	c := p.randomAcquire()
	c.Behalf = api.BehalfAnother
	c.For = other.session
	c.Secret = other.secret
	if p.sim.chance(2) {
		c.Nonce = p.sim.nonce()
	}
	if p.sim.chance(4) {
		c.Secret[2]++
	}
	p.acquire(c).forProcess = other
}

// deliverGrant sends a grant to the HTTP client or process that it was acquired for. The message
// may be lost.
func (p *process) deliverGrant(a *acquire, r *api.Result) {
	switch {
	case a.httpClient != nil:
		from := a.httpClient
		to := p.sim.httpClients[a.httpClient.id]
		result := *r
		a.done = true
		p.sim.send(func() { to.receiveGrant(from.key, from.until, &result) })
	case a.forProcess != nil:
		to, theirs := a.forProcess, &acquire{grant: r.Grant, until: r.Until, command: a.command}
		theirs.command.Seq, theirs.command.Behalf = 0, api.BehalfSelf
		a.done = true
		p.sim.send(func() { to.receiveGrant(theirs) })
	}
}

// receiveGrant handles a grant that another process acquired for this one.
func (p *process) receiveGrant(a *acquire) {
	if !p.active() || p.closing || p.knownGrants[a.grant] || p.lost[a.grant] {
		return
	}
	p.releaseExpired()
	p.knownGrants[a.grant] = true
	p.acquires = append(p.acquires, a)
	p.releaseExpired()
	p.sim.checkProcess(p)
}

package conformance

import (
	"encoding/json"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	// crowdSize is more than a read lists. With two permits each, those holders leave one.
	crowdSize  = api.ListedMax + 100
	crowdLimit = 2*crowdSize + 1
)

func crowdCases() []testCase {
	needs := []string{"permits", "inspect", "callers"}
	return []testCase{
		{name: "crowd", run: crowd, needs: needs, heavy: true,
			rule: "Requests: permits_held says whether a semaphore is full, however many holders it has"},
		{name: "crowd-without-total", run: crowdWithoutTotal, needs: needs,
			rule: "Requests: without permits_held, a semaphore that has holders is locked"},
	}
}

func crowd(t *trial) {
	c := t.clientWithCallers()
	t.joinCrowd(crowdSize, 2)
	t.require(!c.findsCrowdLocked(), "the client reports a semaphore as locked, although a permit is free")
	t.joinCrowd(1, 1)
	t.require(c.findsCrowdLocked(), "the client reports a full semaphore as free")
}

func crowdWithoutTotal(t *trial) {
	t.needMessages()
	c := t.clientWithCallers()
	c.net.setFilter(func(m *message) bool {
		var lock map[string]json.RawMessage
		if m.isResponse() && json.Unmarshal(m.fields()["lock"], &lock) == nil {
			delete(lock, "permits_held")
			rest, _ := json.Marshal(lock) // every value is valid JSON
			m.set("lock", string(rest))
		}
		return true
	})
	t.joinCrowd(1, crowdLimit)
	t.require(c.findsCrowdLocked(), "the client reports a full semaphore as free")
}

// clientWithCallers returns a client that accepts steps, which needs a number.
func (t *trial) clientWithCallers() *client {
	c := t.client()
	c.number = 1
	c.ask(c.net.connect())
	return c
}

// joinCrowd has the rival take permits of the semaphore "pool", several times.
func (t *trial) joinCrowd(holders, permits int) {
	t.note("rival", "adds %d holders of %d permits", holders, permits)
	ctx, cancel := t.step()
	defer cancel()
	pool := t.real.client.Semaphore(t.prefix+"pool", crowdLimit)
	acquires := make([]*lockapi.Pending, holders)
	for i := range acquires {
		acquires[i] = pool.AcquireAsync(ctx, permits)
	}
	for _, p := range acquires {
		<-p.Done()
		_, err := p.Result()
		t.must(err)
	}
}

func (c *client) findsCrowdLocked() bool {
	pool := clientdriver.Lock{Name: c.t.prefix + "pool", Mode: "permits", Permits: 1, Limit: crowdLimit}
	status := c.ask(clientdriver.Request{
		Op: "step", Step: &clientdriver.Step{Caller: helper, Verb: "status", Locks: []clientdriver.Lock{pool}},
	}).Value
	c.t.require(status == "locked" || status == "unlocked", "the status is %q", status)
	return status == "locked"
}

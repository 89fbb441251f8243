//go:build linux

package suite

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/workload"
)

// pauses pauses application processes while they hold the lock, and resumes them when another
// process might hold it. The cluster's faults make further sessions and local leases expire.
func pauses() cluster {
	return cluster{
		clients: pausedApplications{},
		faults:  []string{"leader-pause", "leader-kill", "leader-unreachable"},
		pace:    pace{faultMax: 3 * time.Second, pauseMax: 12 * time.Second},
		quiet:   5 * time.Second,
	}
}

// pausedApplications are like applications, but in processes that are paused and killed.
type pausedApplications struct{}

func (pausedApplications) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	p := &pausedClients{
		trial: t, resource: new(workload.Resource), address: filepath.Join(t.Scratch, "resource"),
		random: rand.New(rand.NewPCG(t.Seed, 3)), origin: history.HostClock(),
	}
	if err := p.serveResource(); err != nil {
		return nil, err
	}
	for slot := range p.running {
		if err := p.start(slot); err != nil {
			return nil, err
		}
	}
	disturbed := make(chan error, 1)
	go func() {
		ctx, done := context.WithTimeout(ctx, t.Time)
		defer done()
		disturbed <- p.disturb(ctx)
	}()
	return func() (*jepsen.Result, error) {
		if err := <-disturbed; err != nil {
			return nil, err
		}
		p.awaitHandoff()
		holds, err := p.stop()
		if err != nil {
			return nil, err
		}
		return p.judge(holds), nil
	}, nil
}

// serveResource serves the resource to other processes until the run ends.
func (p *pausedClients) serveResource() error {
	listener, err := workload.Listen(p.address)
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- p.resource.Serve(listener) }()
	p.Defer(func() error { return errors.Join(listener.Close(), <-served) })
	return nil
}

func (p *pausedClients) tally() workload.Tally {
	tally, _ := p.resource.Tally() // cannot fail for a local resource
	return tally
}

// awaitHandoff gives the clients time to pass the lock on after the last fault.
func (p *pausedClients) awaitHandoff() {
	holders := make(map[int]bool)
	for began := time.Now(); len(holders) < 3 && !p.Broken && time.Since(began) < readyTimeout; {
		if client := p.tally().AtWork; client != 0 {
			holders[client] = true
		}
		time.Sleep(time.Millisecond)
	}
}

// judge checks that no two clients relied on the lock at the same time, and that the resource that
// checks tokens lost no write. Its unfenced twin must have lost some: otherwise no pause hit a
// critical moment.
func (p *pausedClients) judge(holds []history.Hold) *jepsen.Result {
	result, tally := jepsen.CheckHolds(holds), p.tally()
	result.Began = hostClockZero().Add(time.Duration(p.origin))
	result.CheckResource(tally)
	if tally.TwinLost() == 0 || tally.Refused == 0 {
		p.Doubt("this run tested too little: no pause fell between a check of the lock and a write. Raise --time")
	}
	p.Fact("%v", tally)
	p.Fact("client processes: %d paused, %d of them for longer than the TTL of %v; %d killed",
		p.pauses, p.long, pausedTTL, p.kills)
	p.draw(func(page *report.Page, _ time.Time) { page.Clients = processesMax * clientsPerProcess })
	return result
}

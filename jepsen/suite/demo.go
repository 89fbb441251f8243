//go:build linux

package suite

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	demoLock = "invoices"
	// demoTTL outlasts the demo on any host, so that no expiry explains the second grant.
	demoTTL = 10 * time.Minute
	// demoPause separates the steps on the report's timeline.
	demoPause = 500 * time.Millisecond
)

const demoExplanation = `This demo breaks the lock on purpose. It copies every node's disk, lets client 1
take a lock, and restarts all nodes from the copies. The cluster has then
forgotten that grant, and gives the lock to client 2 as well.
lockd's guarantees exclude this fault: see
` + docs.At + `docs/reference/disasters.md#if-all-disks-are-lost`

// Demo returns a workload that causes a real violation, and checks its history like any other. It
// ignores Time, Seed and Only, and has no verdict if it is interrupted.
func Demo() Workload { return Workload{Name: "demo", bed: demo{}} }

type demo struct{}

func (demo) check(*Options) error { return nil }

func (demo) run(ctx context.Context, r *Run) (*jepsen.Result, error) {
	r.command = "lockd-jepsen run --demo"
	t, err := cluster{}.newTrial(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := t.startNodes(ctx); err != nil {
		return nil, err
	}
	rig := t.Rig
	record := history.NewRecorder()
	step := func(text string) { r.Logf("%6.1fs %s", time.Duration(record.Now()).Seconds(), text) }
	acquire := func(client int) error {
		wait.For(ctx, nil, demoPause)
		status, err := acquireAndKeep(ctx, rig, record, client)
		if err != nil {
			return fmt.Errorf("client %d: %w", client, err)
		}
		step(fmt.Sprintf("client %d acquires %q for %v: %v", client, demoLock, demoTTL, status))
		wait.For(ctx, nil, demoPause)
		return nil
	}

	rollback := testbed.Event{Fault: testbed.AllDisksOld}
	rig.OnStateLost = func(time.Time) {
		rollback.Begin = time.Now()
		step("all nodes are killed, and restart from the copies")
	}
	step("all disks are copied")
	if rollback.Target, err = rig.RollBack(ctx, func() error { return acquire(1) }); err != nil {
		return nil, err
	}
	rollback.End = time.Now()
	if err := acquire(2); err != nil {
		return nil, err
	}

	r.Logf("\n%s", demoExplanation)
	r.draw(func(page *report.Page, _ time.Time) { page.Note = demoExplanation })
	result := jepsen.Check(record.History(), r.searchLimit())
	result.Began = record.Began()
	t.Events = []testbed.Event{rollback}
	t.CheckLogs()
	t.report(result)
	return result, nil
}

// acquireAndKeep records a client that tries the lock and then falls silent, as if it were paused.
// It records no log positions, which would show the same violation a second time.
func acquireAndKeep(ctx context.Context, rig *testbed.Rig, record *history.Recorder, client int) (api.Status, error) {
	b, err := rig.Open("")
	if err != nil {
		return 0, err
	}
	defer b.Close()
	ctx, done := context.WithTimeout(ctx, readyTimeout)
	defer done()

	open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Duration(demoTTL)}
	_, _ = rand.Read(open.Secret[:])
	op := record.Call(history.Op{Client: client, Kind: history.Open, TTL: int64(demoTTL)})
	opened, err := retry(ctx, func() (api.Result, error) { return b.Do(ctx, open) })
	if err != nil {
		return 0, err
	}
	op.Session = uint64(opened.Session)
	status, code := workload.Outcome(opened.Status)
	record.Return(op, status, code)

	specs := []api.LockSpec{backend.Exclusive(demoLock)}
	attachment := backend.Attachment{Session: opened.Session, Secret: open.Secret}
	op = record.Call(history.Op{
		Client: client, Kind: history.Acquire, Session: op.Session, Wants: workload.LockSpecs(specs),
	})
	acquired, err := retry(ctx, func() (api.Result, error) {
		attachment.Renewal++
		if _, err := b.Attach(ctx, attachment); err != nil { // a node accepts only attached sessions
			return api.Result{}, err
		}
		return b.Do(ctx, api.Command{Op: api.OpAcquire, Session: opened.Session, Seq: 1, Mark: 1, Specs: specs})
	})
	if err != nil {
		return 0, err
	}
	if acquired.Status == api.StatusOK {
		workload.SetGrant(op, acquired)
	}
	status, code = workload.Outcome(acquired.Status)
	record.Return(op, status, code)
	return acquired.Status, nil
}

// retry sends a command until it gets a response or ctx ends.
func retry(ctx context.Context, send func() (api.Result, error)) (api.Result, error) {
	for {
		r, err := send()
		if err == nil || !wait.For(ctx, nil, 100*time.Millisecond) {
			return r, err
		}
	}
}

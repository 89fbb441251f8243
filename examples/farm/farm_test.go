package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/locktest"
)

// A testFarm is a coordinator whose queue is a slice. The test plays its worker.
type testFarm struct {
	farm
	t       *testing.T
	service *locktest.Service
	queue   []build
}

// withFarm runs a test in virtual time, against a service that refuses what production does.
func withFarm(t *testing.T, test func(*testing.T, *testFarm)) {
	t.Setenv("LOCKD_DATA_DIR", "/data/lockd") // as in kubernetes.yaml; nothing is written there
	synctest.Test(t, func(t *testing.T) {
		service := locktest.NewFor(t, config(false))
		f := &testFarm{t: t, service: service}
		f.locks = f.service.Client()
		f.enqueue = func(_ context.Context, b build) error {
			f.queue = append(f.queue, b)
			return nil
		}
		test(t, f)
	})
}

// start starts a build, which must get these devices.
func (f *testFarm) start(devices ...string) build {
	f.t.Helper()
	if err := f.startBuild(f.t.Context(), "17", len(devices)); err != nil {
		f.t.Fatal(err)
	}
	b := f.queue[len(f.queue)-1]
	if !slices.Equal(b.Devices, devices) {
		f.t.Errorf("got %v; want %v", b.Devices, devices)
	}
	return b
}

// refuse requests a build, which must time out while it waits for a lock.
func (f *testFarm) refuse(devices int, lock string) {
	f.t.Helper()
	err := f.startBuild(f.t.Context(), "18", devices)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), lock) {
		f.t.Errorf("got %v; want a timeout that names %s", err, lock)
	}
}

// finish resumes a build's tickets and frees their locks, as a worker does after a success.
func (f *testFarm) finish(b build) {
	f.t.Helper()
	worker := f.service.Client()
	for _, ticket := range b.Tickets {
		grant, err := worker.Resume(f.t.Context(), ticket)
		if err == nil {
			err = grant.Release(f.t.Context())
		}
		if err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *testFarm) wantNoLock() {
	f.t.Helper()
	for lock, err := range f.locks.List(f.t.Context(), "") {
		f.t.Errorf("got %+v, %v; want no lock", lock, err)
	}
}

func TestBuildsShareNoDevice(t *testing.T) {
	withFarm(t, func(_ *testing.T, f *testFarm) {
		first := f.start("device/1", "device/2")
		f.refuse(2, "device/")
		second := f.start("device/3") // the refused build has kept no license
		f.finish(first)
		f.finish(f.start("device/1", "device/2"))
		f.finish(second)
		f.wantNoLock()
	})
}

func TestBuildsNeedALicense(t *testing.T) {
	withFarm(t, func(_ *testing.T, f *testFarm) {
		first := f.start("device/1")
		f.start("device/2")
		f.refuse(1, "licenses")
		f.finish(first)
		f.start("device/1")
	})
}

func TestFreezeWaitsForBuildsAndBlocksNewOnes(t *testing.T) {
	withFarm(t, func(t *testing.T, f *testFarm) {
		running := f.start("device/1")
		freeze := f.service.Client().RWMutex("freeze")
		if _, err := freeze.TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Fatalf("a freeze during a build got %v; want ErrNotAcquired", err)
		}
		f.finish(running)
		frozen, err := freeze.TryAcquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		f.refuse(1, "freeze")
		if err := frozen.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.wantNoLock()
	})
}

func TestLostBuildsLeaveNoLock(t *testing.T) {
	withFarm(t, func(t *testing.T, f *testFarm) {
		f.start("device/1") // its worker dies
		time.Sleep(ticketMaxHold + time.Second)
		f.wantNoLock()

		down := errors.New("no worker responds")
		f.enqueue = func(context.Context, build) error { return down }
		if err := f.startBuild(t.Context(), "18", 2); !errors.Is(err, down) {
			t.Errorf("got %v; want %v", err, down)
		}
		f.wantNoLock()
	})
}

func TestReplicasCleanOncePerSlot(t *testing.T) {
	withFarm(t, func(t *testing.T, f *testFarm) {
		time.Sleep(5 * time.Second) // to start between two slots
		for range 3 {
			replica := &farm{locks: f.service.Client()}
			go replica.locks.Job("cleanup", cleanupSpec).Run(t.Context(), replica.clean)
		}
		time.Sleep(time.Minute)
		info, err := f.locks.InspectJob(t.Context(), "cleanup")
		failed := slices.ContainsFunc(info.Runs, func(r job.Run) bool { return r.Result != job.OK })
		if err != nil || len(info.Runs) != 6 || failed {
			t.Errorf("got %+v, %v; want six successes", info.Runs, err)
		}
		const last = "2000-01-01T00:01:00Z" // virtual time began a minute earlier
		if stored, err := f.locks.Load(t.Context(), "cleanup"); err != nil || stored.Value != last {
			t.Errorf("got %q, %v; want %q", stored.Value, err, last)
		}
	})
}

func TestPollerLeadsAgainAfterALoss(t *testing.T) {
	withFarm(t, func(t *testing.T, f *testFarm) {
		go f.campaign(t.Context(), "farm-0")
		for range 2 {
			time.Sleep(time.Second)
			f.service.Lose("poller") // fails the test unless the lock is held
		}
	})
}

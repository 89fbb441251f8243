package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

const (
	licenses = 2 // for the compiler: each build needs one
	// reserveTimeout is how long a request waits for all its locks together.
	reserveTimeout = 5 * time.Second
	// ticketMaxHold is how long a build's locks wait for a worker. It does not limit the build.
	ticketMaxHold = time.Minute
)

// pool has the devices. To take one out of service: lockd hold device/2
var pool = []lockapi.LockSpec{
	lockapi.Exclusive("device/1"), lockapi.Exclusive("device/2"), lockapi.Exclusive("device/3"),
}

// A farm is one coordinator. It keeps no state of its own, so any replica can serve any request.
type farm struct {
	locks   *lockapi.Client
	enqueue func(context.Context, build) error
}

// A build is the message for a worker.
type build struct {
	ID      string   `json:"id"`
	Devices []string `json:"devices"`
	Tickets []string `json:"tickets"` // secrets: keep them out of logs
}

func (f *farm) serveBuild(w http.ResponseWriter, r *http.Request) {
	devices, err := strconv.Atoi(cmp.Or(r.FormValue("devices"), "1"))
	if err != nil || devices < 1 || devices > len(pool) {
		http.Error(w, fmt.Sprint("devices must be from 1 to ", len(pool)), http.StatusBadRequest)
		return
	}
	if err := f.startBuild(r.Context(), r.PathValue("id"), devices); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable) // it says what the build has waited for
		return
	}
	fmt.Fprintln(w, "started")
}

// startBuild reserves what a build needs, and hands it to a worker. On error, it frees all of it.
func (f *farm) startBuild(ctx context.Context, id string, need int) error {
	waiting, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()

	// Every build takes its locks in this order, so builds cannot deadlock.
	license, err := f.locks.Semaphore("licenses", licenses).Acquire(waiting, 1)
	if err != nil {
		return err
	}
	defer release(ctx, license)
	devices, err := f.locks.All(pool...).WithNeed(need).Acquire(waiting)
	if err != nil {
		return err
	}
	defer release(ctx, devices)
	// The read lock comes last, so that a freeze waits only for builds that have started. In one
	// All with the license, it would also block other readers while no license is free.
	unfrozen, err := f.locks.RWMutex("freeze").RAcquire(waiting)
	if err != nil {
		return err
	}
	defer release(ctx, unfrozen)

	b := build{ID: id}
	for _, device := range devices.Held() {
		b.Devices = append(b.Devices, device.Name)
	}
	return f.handOff(ctx, b, license, devices, unfrozen)
}

// release frees a lock under which no work has run. It does nothing after a handoff.
func release(ctx context.Context, grant *lockapi.Grant) {
	_ = grant.Release(ctx) // after an error, the client retries in the background
}

// handOff enqueues b with a ticket for each grant. If that fails, each HandOff discards its ticket.
func (f *farm) handOff(ctx context.Context, b build, grants ...*lockapi.Grant) error {
	if len(grants) == 0 {
		return f.enqueue(ctx, b)
	}
	return grants[0].HandOff(ctx, ticketMaxHold, func(ctx context.Context, ticket string) error {
		b.Tickets = append(b.Tickets, ticket)
		return f.handOff(ctx, b, grants[1:]...)
	})
}

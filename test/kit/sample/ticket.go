package sample

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// Committed samples have these names, so they must not change.
const (
	detachedLock = "sample/detached"
	resumedLock  = "sample/resumed"

	// workerPart is the part of the Contents that has the worker's grant of resumedLock.
	workerPart = "resumed lock, worker"
)

const (
	// These are the longest that lockd allows. A cluster's clock stops while no node runs,
	// but that of local:// is the host's uptime.
	detachedFor = 365 * 24 * time.Hour
	workerTTL   = 24 * time.Hour

	// exitHoldEnded is the exit status of a resume whose lock has been freed.
	exitHoldEnded = 66
)

// storeTickets detaches two locks, and resumes one. Its worker is killed when Store returns, so the
// stored state has its session and its grant.
func storeTickets(u *user, d *Data) {
	worker, err := clientdriver.Start(clientdriver.Options{
		Command: []string{u.Driver}, Env: []string{"LOCKD_CONFIG=" + os.DevNull},
	})
	if err != nil {
		u.failf("start Service.Driver: %w", err)
		return
	}
	u.worker = worker
	endpoint := u.Address
	if u.Directory != "" {
		endpoint = "local://" + u.Directory + "?ephemeral=true"
	}
	_, err = worker.Connect(u.ctx, []string{endpoint}, workerTTL)
	u.check(err)
	d.Tickets = map[string]string{detachedLock: u.detach(detachedLock), resumedLock: u.detach(resumedLock)}
	if resumed := u.acquire(clientdriver.Request{Ticket: d.Tickets[resumedLock]}); resumed != nil {
		d.WorkerToken = strconv.FormatUint(uint64(resumed.Tokens[0]), 10)
	}
}

// acquire returns the worker's grant, or nil after an error.
func (u *user) acquire(r clientdriver.Request) *clientdriver.Grant {
	if u.err != nil {
		return nil
	}
	grant, err := u.worker.Acquire(u.ctx, r)
	if grant == nil {
		u.failf("the worker got no grant of %v: %v", r.Locks, err)
	}
	return grant
}

func (u *user) detach(name string) (ticket string) {
	grant := u.acquire(clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}})
	if grant == nil {
		return ""
	}
	ticket, err := grant.Detach(u.ctx, detachedFor)
	u.check(err)
	return ticket
}

// readResumed returns the resumed lock without its worker, and with only that.
func (d *Data) readResumed(u *user) (detached, worker lock) {
	detached = readLock(u, resumedLock)
	isWorker := func(h holder) bool { return h.Token == d.WorkerToken }
	if i := slices.IndexFunc(detached.Holders, isWorker); i >= 0 {
		worker.Holders = []holder{detached.Holders[i]}
	}
	detached.Holders = slices.DeleteFunc(detached.Holders, isWorker)
	return detached, worker
}

// useTickets checks that each lock is still taken, and that its ticket gives it to one worker at a
// time, with a higher token, until one has succeeded.
func (d *Data) useTickets(u *user) {
	resume := func(code int, name string) string {
		file := filepath.Join(u.home, "ticket")
		u.check(os.WriteFile(file, []byte(d.Tickets[name]), 0o600))
		return u.lockd(code, "run", "--resume", file, "--", "sh", "-c", `printf %s "$LOCKD_TOKEN"`)
	}
	if d.Contents[workerPart] != nil {
		resume(exitBusy, resumedLock)
		u.lockd(0, "sessions", "end", d.workerSession(u))
	}
	for _, name := range []string{detachedLock, resumedLock} {
		u.lockd(exitBusy, "run", "--wait", "0", name, "--", "true")
		token, err := strconv.ParseUint(resume(0, name), 10, 64)
		u.check(err)
		if token <= d.LastToken {
			u.failf("%s was resumed with the token %d, after %d", name, token, d.LastToken)
		}
		resume(exitHoldEnded, name)
	}
}

func (d *Data) workerSession(u *user) (id string) {
	var found struct {
		Holders []struct{ Token, Session string }
	}
	u.decode(u.lockd(0, "show", resumedLock, "--json"), &found)
	for _, h := range found.Holders {
		if h.Token == d.WorkerToken {
			id = h.Session
		}
	}
	return cmp.Or(id, "none")
}

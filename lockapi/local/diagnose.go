//go:build linux || darwin

package local

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/lockd-io/lockd/lockapi/backend"
)

var _ backend.Diagnoser = (*Backend)(nil)

// Diagnose names the process that keeps this one from using the directory, by being paused or slow
// in the middle of an append. It returns nil if no call or poll is waiting for one.
func (b *Backend) Diagnose() error {
	if b.queue.enter() != nil { // the control file is no longer mapped
		return nil
	}
	defer b.queue.leave()
	c := b.control
	ticket := c.blocker.Load()
	if ticket == 0 || ticket != c.order.Load()&^othersWait {
		return nil
	}
	slot := &c.slots[ticket%ticketSlots-1]
	who := fmt.Sprint("process ", slot.process.Load())
	if namespace := slot.namespace.Load(); namespace != c.namespace {
		who += fmt.Sprintf(" of the PID namespace %d (see lsns)", namespace)
	}
	return fmt.Errorf("%s is blocking %s: if it is paused, resume or end it", who, c.dir.Name())
}

// ReportOutages logs the result of Diagnose to l while it lasts, until stop is called. The caller
// must call stop once.
func (b *Backend) ReportOutages(l *slog.Logger) (stop func()) { return b.outages.Subscribe(l) }

// logOutages serves ReportOutages until ctx ends. It polls only once a process has blocked this
// one, which most never are.
func (b *Backend) logOutages(ctx context.Context) {
	select {
	case <-b.control.blocked:
		b.outages.Service = "the lock directory"
		b.outages.Run(ctx, b.Diagnose)
	case <-ctx.Done():
	}
}

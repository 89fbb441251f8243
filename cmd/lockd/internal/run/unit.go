package run

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/sdnotify"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// standbyDelay is how long run waits for a held lock before it becomes a standby. If it finds
	// no other client in its way, it waits for electionDelay more.
	standbyDelay, electionDelay = time.Second, 4 * time.Second
	// statusInterval is how often a standby updates the reason for its wait.
	statusInterval = 10 * time.Second
)

// A unit is the systemd service whose main process is run. While run waits, it speaks for the
// service. Once the command has started, only the command knows whether it is ready and alive.
type unit struct {
	systemd *sdnotify.Conn
	// The command's notifications go through a relay. If its MAINPID= reached systemd, a stop would
	// kill it without waiting, and run's exit code would go unnoticed.
	relay     string
	stopRelay func()

	mu      sync.Mutex // guards holding
	holding string     // the status while the command runs
}

// openUnit returns nil unless run is the main process of a service that accepts notifications.
func openUnit(stderr io.Writer) *unit {
	if os.Getenv("NOTIFY_SOCKET") == "" || !isMainProcess() {
		return nil
	}
	systemd, err := sdnotify.Dial()
	u := &unit{systemd: systemd}
	if err == nil {
		u.relay, u.stopRelay, err = systemd.Relay(u.edit)
	}
	if err != nil {
		systemd.Close()
		fmt.Fprintf(stderr, "lockd: warning: cannot notify systemd: %v\n", err)
		return nil
	}
	return u
}

// isMainProcess reports whether systemd's variables are meant for this process, and were not merely
// inherited from a service such as a CI runner. SYSTEMD_EXEC_PID is new in systemd 248. MAINPID is
// set for a service's other commands, such as ExecReload.
func isMainProcess() bool {
	pid := cmp.Or(os.Getenv("WATCHDOG_PID"), os.Getenv("SYSTEMD_EXEC_PID"))
	return pid == strconv.Itoa(os.Getpid()) && os.Getenv("MAINPID") == ""
}

// standBy keeps the unit healthy until ctx ends. It does so even if the cluster is down, which must
// not hold up the host's boot.
func (f *runFlags) standBy(ctx context.Context, b backend.Backend) {
	systemd := f.unit.systemd
	status := fmt.Sprintf("STATUS=waiting for %s", f.request)
	systemd.Notify(status)
	if !f.awaitStandby(ctx, b) {
		return
	}
	systemd.Notify("READY=1")
	var feeder sync.WaitGroup
	defer feeder.Wait()
	feeder.Go(func() { f.unit.feedWatchdog(ctx) }) // a slow read must not delay it
	for ctx.Err() == nil {
		if reason := f.waitReason(ctx, b); ctx.Err() == nil {
			systemd.Notify(status + ": " + cli.Printable(reason))
		}
		wait.For(ctx, nil, statusInterval)
	}
}

// awaitStandby reports whether the wait is a lasting one. If ctx ends first, this host is probably
// the active one, whose unit must not be ready before its command is.
func (f *runFlags) awaitStandby(ctx context.Context, b backend.Backend) bool {
	if !wait.For(ctx, nil, standbyDelay) {
		return false
	}
	if _, by, _, _ := f.heldBy(ctx, b); by == "" {
		wait.For(ctx, nil, electionDelay)
	}
	return ctx.Err() == nil
}

// feedWatchdog sends keepalives until ctx ends, and then a last one, so that the command has a full
// period to start.
func (u *unit) feedWatchdog(ctx context.Context) {
	period, err := time.ParseDuration(os.Getenv("WATCHDOG_USEC") + "us")
	if err != nil || period <= 0 {
		return
	}
	for waiting := true; waiting; {
		waiting = wait.For(ctx, nil, period/4)
		u.systemd.Notify("WATCHDOG=1")
	}
}

// handOver reports the held locks, and returns the environment in which the command can speak for
// the unit. A nil unit changes nothing.
func (u *unit) handOver(held []heldName, environment []string) []string {
	if u == nil {
		return environment
	}
	var locks lockRequest
	for _, lock := range held {
		locks.names = append(locks.names, lock.Name)
	}
	holding := fmt.Sprintf("STATUS=holding %s", locks)
	u.mu.Lock()
	u.holding = holding
	u.mu.Unlock()
	u.systemd.Notify(holding)
	// A daemon sends no keepalives if WATCHDOG_PID names another process.
	environment = slices.DeleteFunc(environment, func(v string) bool {
		return strings.HasPrefix(v, "WATCHDOG_PID=") || strings.HasPrefix(v, "NOTIFY_SOCKET=")
	})
	return append(environment, "NOTIFY_SOCKET="+u.relay)
}

// edit adapts a notification from the command: run remains the main process, and the status still
// names the locks.
func (u *unit) edit(state string) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var lines []string
	for line := range strings.SplitSeq(state, "\n") {
		switch key, value, _ := strings.Cut(line, "="); key {
		case "MAINPID", "MAINPIDFD", "MAINPIDFDID":
		case "STATUS":
			lines = append(lines, strings.TrimSuffix(u.holding+": "+value, ": "))
		default:
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// close clears the status, which systemd would show even after run has exited.
func (u *unit) close() {
	if u == nil {
		return
	}
	u.stopRelay()
	u.systemd.Notify("STATUS=")
	u.systemd.Close()
}

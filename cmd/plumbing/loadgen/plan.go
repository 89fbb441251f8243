package loadgen

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// clientsMax: at a few kilobytes each, this many clients fit in memory on a typical host.
	clientsMax = 1 << 16
	// clientsPerStream: a session has at most 1,024 commands in flight, and reserves some
	// for releases. At half that number, no client has to wait.
	clientsPerStream = 512
	// processesMax exceeds the CPU count of most hosts.
	processesMax = 64
	// durationMax: a one-day timeline takes 11 MB.
	durationMax = 24 * time.Hour
	// indexSizeMax is the length that the client number adds to the prefix.
	indexSizeMax = 8
)

// A Plan describes a run.
type Plan struct {
	Clients   int           // goroutines
	Streams   int           // connections that they share; 0 means one per 512 clients
	Contended bool          // all clients use one name; otherwise each has its own
	Warmup    time.Duration // time before cycles count
	Duration  time.Duration // time in which cycles count
	Prefix    string        // prepended to lock names
	Hold      time.Duration // how long a client holds the lock, and then pauses

	// Counter, if set, reads a server statistic. It is sampled before and after Duration.
	Counter func() float64 `json:"-"`

	// First is the first client's number. It keeps the names of different processes distinct.
	First int
}

// Check reports every field that is out of range.
func (p *Plan) Check() error {
	var errs []error
	if p.Clients < 1 || p.Clients > clientsMax {
		errs = append(errs, fmt.Errorf("%d clients: must be 1 to %d", p.Clients, clientsMax))
	}
	if p.Streams < 0 {
		errs = append(errs, fmt.Errorf("%d streams: must not be negative", p.Streams))
	}
	if p.Warmup < 0 || p.Warmup > durationMax {
		errs = append(errs, fmt.Errorf("warm-up of %v: must be 0 to %v", p.Warmup, durationMax))
	}
	if p.Duration < time.Millisecond || p.Duration > durationMax {
		errs = append(errs, fmt.Errorf("duration of %v: must be 1ms to %v", p.Duration, durationMax))
	}
	if len(p.Prefix) > api.NameSizeMax-indexSizeMax || !api.ValidName(p.Prefix+"0") {
		errs = append(errs, fmt.Errorf("prefix %q: must be at most %d bytes of UTF-8 without NUL",
			p.Prefix, api.NameSizeMax-indexSizeMax))
	}
	return errors.Join(errs...)
}

// streams returns the number of streams, at most one per client.
func (p *Plan) streams() int {
	if p.Streams == 0 {
		return (p.Clients + clientsPerStream - 1) / clientsPerStream
	}
	return min(p.Streams, p.Clients)
}

// name returns a client's lock name. Clients are numbered from 0.
func (p *Plan) name(client int) string {
	if p.Contended {
		return p.Prefix + "one"
	}
	return p.Prefix + strconv.Itoa(p.First+client)
}

// Split divides clients and streams evenly among processes. There are at most as many
// processes as clients, and each has at least one stream.
func (p *Plan) Split(processes int) ([]Plan, error) {
	if processes < 1 || processes > processesMax {
		return nil, fmt.Errorf("%d processes: must be 1 to %d", processes, processesMax)
	}
	n := min(processes, p.Clients)
	parts := make([]Plan, n)
	first := p.First
	for i := range parts {
		parts[i] = *p
		parts[i].Clients = portion(p.Clients, n, i)
		if p.Streams != 0 {
			parts[i].Streams = max(1, portion(p.Streams, n, i))
		}
		parts[i].Streams = parts[i].streams()
		parts[i].First = first
		first += parts[i].Clients
	}
	return parts, nil
}

// portion returns the i-th of n nearly equal parts of total.
func portion(total, n, i int) int { return total*(i+1)/n - total*i/n }

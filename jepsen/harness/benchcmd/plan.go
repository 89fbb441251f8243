package benchcmd

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

const (
	// clientsMax: each client takes a few kilobytes, so that so many fit in the memory of
	// a usual machine.
	clientsMax = 1 << 16
	// clientsPerStream: a session has at most 1,024 commands in flight, and reserves some
	// for releases. With half of that no client has to wait.
	clientsPerStream = 512
	// processesMax is more than most machines have processors.
	processesMax = 64
	// durationMax: a timeline of a day takes 11 MB.
	durationMax = 24 * time.Hour
	// indexSizeMax is the size that the client's number adds to the prefix.
	indexSizeMax = 8
)

// A plan is what to measure.
type plan struct {
	Clients   int           // goroutines
	Streams   int           // lockapi.Clients that they share; 0 is one per 512
	Contended bool          // all use one name; otherwise each has its own
	Warmup    time.Duration // time before cycles count
	Duration  time.Duration // time in which cycles count
	Prefix    string        // of the names

	// First is the number of the first client, so that names differ from those of other
	// processes.
	First int
}

func (p *plan) Check() error {
	var wrong []error
	if p.Clients < 1 || p.Clients > clientsMax {
		wrong = append(wrong, fmt.Errorf("%d clients: must be 1 to %d", p.Clients, clientsMax))
	}
	if p.Streams < 0 {
		wrong = append(wrong, fmt.Errorf("%d streams: must not be negative", p.Streams))
	}
	if p.Warmup < 0 || p.Warmup > durationMax {
		wrong = append(wrong, fmt.Errorf("warm-up of %v: must be 0 to %v", p.Warmup, durationMax))
	}
	if p.Duration < time.Millisecond || p.Duration > durationMax {
		wrong = append(wrong, fmt.Errorf("duration of %v: must be 1ms to %v", p.Duration, durationMax))
	}
	if len(p.Prefix) > fsm.NameSizeMax-indexSizeMax || !fsm.ValidName(p.Prefix+"0") {
		wrong = append(wrong, fmt.Errorf("prefix %q: must be at most %d bytes of UTF-8 without NUL", p.Prefix, fsm.NameSizeMax-indexSizeMax))
	}
	return errors.Join(wrong...)
}

// streams is the number of streams: at most one per client.
func (p *plan) streams() int {
	if p.Streams == 0 {
		return (p.Clients + clientsPerStream - 1) / clientsPerStream
	}
	return min(p.Streams, p.Clients)
}

// name is the lock of a client; their numbers start from 0.
func (p *plan) name(client int) string {
	if p.Contended {
		return p.Prefix + "one"
	}
	return p.Prefix + strconv.Itoa(p.First+client)
}

// Split divides clients and streams evenly among processes. There are at most as many
// processes as clients, and each has at least one stream.
func (p *plan) Split(processes int) ([]plan, error) {
	if processes < 1 || processes > processesMax {
		return nil, fmt.Errorf("%d processes: must be 1 to %d", processes, processesMax)
	}
	n := min(processes, p.Clients)
	parts := make([]plan, n)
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

// portion is the i-th of n nearly equal parts of total.
func portion(total, n, i int) int { return total*(i+1)/n - total*i/n }

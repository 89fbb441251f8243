package usage

import "sync/atomic"

// partialStep is the granularity at which incomplete requests are charged. Less is free.
const partialStep = 64 << 10

// gRPC buffers a request until it is complete, and a client interleaves thousands of them on one
// connection. So they can take gigabytes before a Meter sees the first. A partial estimates those
// bytes as what the connection has read, minus the requests that have become complete.
type partial struct {
	requests  atomic.Int64 // that are incomplete
	completed atomic.Int64 // bytes, since the last read
	charged   atomic.Int64 // bytes; a goroutine that takes them must refund or return them

	bytes int64 // used only by the connection's reader
}

// BeginRequest records that a request has begun to arrive.
func (c *Conn) BeginRequest() { c.partial.requests.Add(1) }

// EndRequest records that such a request is complete and has this many bytes, or has failed.
func (c *Conn) EndRequest(bytes int) {
	p := &c.partial
	p.completed.Add(int64(bytes))
	if p.requests.Add(-1) == 0 && p.charged.Load() > 0 { // there might be no further read
		c.Add(PartialBytes, -int(p.charged.Swap(0)))
	}
}

// Received charges for the connection's incomplete requests, after its only reader has read more
// bytes. The estimate includes other traffic, so it is capped at requestSizeMax for each of them.
// After an error (an *Excess), close the connection: if the reader paused instead, no request would
// ever be complete.
func (c *Conn) Received(bytes, requestSizeMax int) error {
	p := &c.partial
	p.bytes += int64(bytes) - p.completed.Swap(0)
	p.bytes = max(0, min(p.bytes, p.requests.Load()*int64(requestSizeMax)))
	due := p.bytes / partialStep * partialStep
	if due == p.charged.Load() {
		return nil
	}
	charged := p.charged.Swap(0)
	switch more := due - charged; {
	case more < 0:
		c.Add(PartialBytes, int(more))
	case more > 0:
		if err := c.Take(PartialBytes, int(more), 0); err != nil {
			p.charged.Store(charged)
			return err
		}
	}
	p.charged.Store(due)
	return nil
}

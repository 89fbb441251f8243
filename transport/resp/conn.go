package resp

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A conn is one client connection. Its goroutine reads commands. Commands for the state machine run
// in other goroutines, so that a pipeline (typical of JavaScript clients) is batched into one
// log entry. Commands take effect in order (order.go), and their replies are sent in order.
type conn struct {
	server  *server
	net     net.Conn
	id      int64
	ctx     context.Context // canceled when the connection closes
	cancel  context.CancelFunc
	reading context.Context // canceled by shutdown
	stop    context.CancelFunc
	who     atomic.Pointer[access.Caller] // set by the reader goroutine
	scripts script.Client

	// Used only by the reader goroutine.
	reader      reader
	version     int // protocol version
	database    int
	name        string
	admission   admission
	channels    map[string]bool // subscribed channels
	patterns    map[string]bool // subscribed patterns
	subscribed  int             // their share of kept
	tracking    bool
	refused     error // set if the identity has too many connections
	transaction transaction
	unread      backlog

	withdrawn      atomic.Bool               // see isWithdrawn
	unbatchedUntil atomic.Int64              // Unix milliseconds; see unbatchedTime
	contendedUntil atomic.Int64              // likewise; see contendedTime
	leftAt         atomic.Pointer[time.Time] // see disconnected
	readWindow     readWindow
	running        sync.WaitGroup // unfinished commands with keys

	mu      sync.Mutex      // guards the fields below; never held across I/O
	replies []*replySlot    // in command order
	size    int             // bytes in replies and unsent
	sending int             // bytes being written
	room    *sync.Cond      // signaled when replies have been sent
	unsent  []byte          // out-of-band messages
	spare   []byte          // reusable write buffer
	writing bool            // a goroutine is writing
	broken  bool            // nothing more will be sent
	kept    int             // bytes retained between commands
	account *usage.Account  // the account of the client's identity
	counted int             // the part of size, sending and kept charged to account
	calls   []*call         // unfinished commands with keys, in order
	waiting int             // number of blocking ones among them
	parked  bool            // one of them is blocked; see await
	input   inputState      // the reader goroutine may read it without mu, until it starts drain
	resumed context.Context // call.ctx for commands behind a blocking one, started when that finished
	// abandoned is set once a command has ended without a reply. Later commands do not run, because
	// that one did not, or might still take effect.
	abandoned bool
	pushes    int // protocol version for push
}

// An admission says which commands a client may send.
type admission uint8

const (
	unauthenticated admission = iota // only those that can precede AUTH
	trusted                          // any: it is authenticated, or need not be
	misdirected                      // none, for good: it is lockd's own Redis backend
)

// An inputState says how far a client has come in ending its connection with QUIT.
type inputState uint8

const (
	inputOpen       inputState = iota
	inputQuit                  // no more commands are read
	inputHalfClosed            // the client has then closed its side, and awaits replies; see drain
)

func newConn(s *server, nc net.Conn, id int64) *conn {
	c := &conn{server: s, net: nc, id: id, version: 2, pushes: 2}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.reading, c.stop = context.WithCancel(s.ctx)
	c.room = sync.NewCond(&c.mu)
	c.reader.from = bufio.NewReaderSize(nc, bufferSize)
	c.identifyPeer()
	return c
}

// identifyPeer sets the client's initial identity, before any command.
func (c *conn) identifyPeer() {
	c.identify(c.server.service.Authorizer.Caller(protocolName, c.net.RemoteAddr(), c.net))
}

// trust sets whether the client may send any command, including large ones.
func (c *conn) trust(known bool) {
	c.reader.skips = known
	if known {
		c.admission = trusted
		c.reader.args, c.reader.size = argsMax, commandSizeMax
	} else {
		c.admission = unauthenticated
		c.reader.args, c.reader.size = beforeAuthArgsMax, beforeAuthSizeMax
	}
}

// quit makes the current command the last one that is read.
func (c *conn) quit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.input = inputQuit
}

// abort closes the connection after a panic. It takes no locks.
func (c *conn) abort() {
	c.cancel()
	_ = c.net.Close()
}

// shutdown stops reading commands, and ends blocked ones. The connection closes once the others
// have replied.
func (c *conn) shutdown() {
	c.stop()
	_ = c.net.SetReadDeadline(time.Unix(1, 0))
}

// serve serves the connection until it closes.
func (c *conn) serve() {
	defer c.stop()
	c.read()
	var draining sync.WaitGroup
	if c.input == inputQuit {
		draining.Go(c.drain)
	}
	c.reclaim()
	c.running.Wait()
	c.leave()
	c.mu.Lock()
	for c.writing { // a message, or the last replies
		c.room.Wait()
	}
	c.mu.Unlock()
	c.cancel()
	_ = c.net.Close()
	draining.Wait()
	c.reclaim()
	c.running.Wait()
	c.chargeTo(nil)
}

// drain discards input after QUIT in order to detect a disconnect: an earlier command can still be
// blocked, and must not pop an item for a client that has left. If none is blocked, a client that
// only half-closed the connection gets all its replies, as with Redis.
func (c *conn) drain() {
	defer c.server.service.Panics.Contain(protocolName, c.abort)
	_, err := io.Copy(io.Discard, c.reader.from)
	ready := c.server.service.Health() == nil
	c.mu.Lock()
	halfClosed := err == nil && c.waiting == 0 && ready
	if halfClosed {
		c.input = inputHalfClosed
	}
	c.mu.Unlock()
	if !halfClosed && !errors.Is(err, os.ErrDeadlineExceeded) { // see read
		c.disconnected()
	}
}

// read reads and dispatches commands until the input ends.
func (c *conn) read() {
	defer c.server.service.Panics.Contain(protocolName, c.abort)
	for c.input == inputOpen {
		args, err := c.reader.next()
		if err != nil {
			c.reader.meter.Free()
			if wrong := protocolError(""); errors.As(err, &wrong) {
				r := reply{version: c.version}
				r.fail("ERR " + wrong.Error())
				slot := new(replySlot)
				c.expect(slot)
				c.send(slot, r.bytes)
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) { // a deadline means shutdown, which lets running commands reply
				c.disconnected()
			}
			break
		}
		if c.who.Load().Outdated() { // a client retries after a disconnect, but not after NOPERM
			c.reader.meter.Free()
			c.shutdown()
			break
		}
		now := time.Now()
		c.readWindow.until.Store(now.Add(backlogMin).UnixMilli())
		c.dispatch(args, now)
		c.readWindow.from.Store(c.unread.until.UnixMilli())
		c.readWindow.until.Store(math.MaxInt64)
	}
}

// A readWindow is the interval in which the node would notice a disconnect: from when it has read
// all earlier input until it might have stopped reading. Both bounds are Unix milliseconds.
type readWindow struct{ from, until atomic.Int64 }

func (a *readWindow) has(now time.Time) bool {
	return a.from.Load() <= now.UnixMilli() && now.UnixMilli() < a.until.Load()
}

// A backlog is the input that might have waited in the socket while backpressure stopped the
// reader. Its commands count as being as old as the one at which reading stopped: the client might
// have given up on them and reacquired a lock that they would release.
type backlog struct {
	waited  time.Duration // how long the current command waited for room
	expires api.Instant   // expiry of the command at which reading stopped
	arrived time.Time     // its arrival
	until   time.Time     // when the whole backlog will have been read
}

const (
	// backlogMin is the shortest pause in reading that counts as a backlog.
	backlogMin = 200 * time.Millisecond
	// backlogTime is the longest it takes to read a backlog.
	backlogTime = time.Second
)

// arrival returns when a command that was read at now has arrived, and the machine time after which
// it must not execute.
func (c *conn) arrival(now time.Time) (time.Time, api.Instant) {
	expires := c.server.service.Expiry(c.ctx)
	if now.Before(c.unread.until) {
		return c.unread.arrived, min(expires, c.unread.expires)
	}
	return now, expires
}

// add is called once there is room for a command with the given arrival and expiry.
func (b *backlog) add(arrived time.Time, expires api.Instant) {
	// never extend a backlog, or it would last as long as the load
	if now := time.Now(); b.waited > backlogMin && now.After(b.until) {
		b.arrived = arrived
		b.expires = expires
		b.until = now.Add(backlogTime)
	}
	b.waited = 0
}

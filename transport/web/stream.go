package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A sessionStream serves one session over a WebSocket, as
// test/conformance/PROTOCOL.md describes. It translates JSON lines to the commands that a Go
// client would send, so the client has the same guarantees. The handler's goroutine reads, and a
// second one writes.
type sessionStream struct {
	server *Server
	who    *access.Caller
	socket *lineSocket
	conn   *service.Conn
	ctx    context.Context // ends with the stream
	end    context.CancelFunc
	work   sync.WaitGroup

	session api.SessionID // set before the first request
	cluster string        // in which the session is
	proof   uint64        // of the session's grants

	standingSent standing // used only by the writer

	opening  chan api.Result // the response to the open or the attach
	inFlight chan struct{}   // a slot for each request whose response the writer has not taken yet
	reads    chan struct{}   // a slot for each read of a lock in progress
	wake     chan struct{}   // for the writer
	written  chan struct{}   // closed when the writer has written its last message, or failed

	mu     sync.Mutex // guards the fields below; never held during I/O or calls to the service
	out    []streamMessage
	events int         // in out
	seen   api.EventID // the last event that was queued for the client
	latest api.EventID // the last event that is known to exist
	closed bool        // the last message is queued

	standing standing
	renewals []heldRenewal // only in a bridge
}

// openStream upgrades the connection, and serves it until it ends. The response has the node's
// standing, so that a client can compare nodes and find the members without opening sessions.
func (s *Server) openStream(w http.ResponseWriter, r *http.Request) error {
	if err := checkUpgrade(w, r); err != nil {
		return err
	}
	s.streams.handlers.Add(1) // while the HTTP server still waits for this request
	defer s.streams.handlers.Done()
	now := s.standing()
	now.setHeaders(w.Header())
	if s.service.Fleet != "" {
		w.Header().Set(headerFleet, s.service.Fleet)
	}
	socket, err := acceptLines(w, r)
	if err != nil {
		return nil // the client has been told
	}
	defer socket.release()
	st := &sessionStream{
		server: s, who: access.From(r.Context()), socket: socket, opening: make(chan api.Result, 1),
		inFlight: make(chan struct{}, streamInFlightMax), reads: make(chan struct{}, streamReadsMax),
		wake: make(chan struct{}, 1), written: make(chan struct{}), standing: now, standingSent: now,
	}
	st.ctx, st.end = context.WithCancel(s.stopped)
	st.conn = s.service.NewConn(st.who, st, 1)
	st.run()
	return nil
}

func (st *sessionStream) run() {
	defer st.work.Wait()
	defer st.end()
	defer st.conn.Close()
	context.AfterFunc(st.ctx, st.socket.abort)
	st.work.Go(func() {
		defer st.server.service.Panics.Contain(protocolName, st.End)
		defer st.end()
		if st.write() {
			st.socket.finish()
		}
	})
	err := st.read()
	if !errors.Is(err, errDisconnected) {
		st.fail(err)
		<-st.ctx.Done()
	}
}

// errDisconnected means that a stream can no longer be read.
var errDisconnected = errors.New("the connection has ended")

// read serves the client's lines until there is an error.
func (st *sessionStream) read() error {
	line, err := st.readLine()
	if err != nil {
		return err
	}
	defer st.server.followStanding(st)()
	for serve := st.open; ; serve = st.submit {
		if err := serve(line); err != nil {
			return err
		}
		st.socket.expectLine()
		if line, err = st.readLine(); err != nil {
			return err
		}
	}
}

func (st *sessionStream) readLine() ([]byte, error) {
	line, err := st.socket.readLine(st)
	if _, refused := errors.AsType[*httpError](err); err != nil && !refused {
		return nil, errDisconnected
	}
	return line, err
}

// open handles the first line. It opens a session unless the line names one, and attaches to it.
func (st *sessionStream) open(line []byte) error {
	c, cluster, err := parseOpen(line)
	if err != nil {
		return err
	}
	if err := st.server.service.CheckCluster(st.ctx, cluster); err != nil {
		return err
	}
	st.mu.Lock()
	st.seen = c.Seen
	err = st.standing.refusal()
	st.mu.Unlock()
	if err != nil {
		return err
	}
	st.session, st.proof = c.Session, backend.Ref(0, c.Secret, 0).Proof
	if st.session == 0 {
		c.Nonce = hashNonce("stream", string(c.Secret[:]), st.who.Identity())
		if st.session, err = st.call(&c); err != nil {
			return err
		}
	}
	now, _ := st.server.service.Status(st.ctx) // only now, because a new node might have had no cluster
	st.cluster = now.ClusterID
	_, err = st.call(&api.Command{
		Op: api.OpAttach, Nonce: backend.NewNonce(), Session: st.session, Seq: randomSeq(),
		Seen: c.Seen, Observed: c.Observed, Secret: c.Secret,
	})
	return err
}

// call submits an open or an attach, and waits for its success. Respond reports a failure.
func (st *sessionStream) call(c *api.Command) (api.SessionID, error) {
	st.conn.Submit(c)
	timeout := time.NewTimer(changeTimeout)
	defer timeout.Stop()
	select {
	case r := <-st.opening:
		return r.Session, nil
	case <-timeout.C:
		st.mu.Lock()
		defer st.mu.Unlock()
		return 0, fmt.Errorf("%w: %s", backend.ErrUnavailable, cmp.Or(st.standing.obstacle, "this node has no leader"))
	case <-st.written:
		return 0, backend.ErrClosed
	}
}

// submit handles a request. At the limit of requests in flight, the stream is no longer read, and
// flow control slows the client down. An error ends the stream.
func (st *sessionStream) submit(line []byte) error {
	var q streamRequest
	err := decodeRequest(line, &q)
	if q.ID == 0 {
		return cmp.Or(err, invalid("every request needs an id above 0"))
	}
	select {
	case st.inFlight <- struct{}{}:
	case <-st.written:
		return backend.ErrClosed
	}
	var c api.Command
	switch {
	case err != nil:
	case q.Op == "inspect":
		err = st.inspect(q.ID, backend.Query{Name: q.Name, Brief: q.Brief})
	default:
		if c, err = q.command(st.session, st.proof); err == nil {
			st.conn.Submit(&c)
		}
	}
	if err != nil {
		st.reject(q.ID, err)
	}
	return nil
}

// inspect starts to read a lock. Reads must not delay the renewals behind them.
func (st *sessionStream) inspect(id api.Seq, q backend.Query) error {
	if !api.ValidName(q.Name) {
		return invalid(api.LimitName.String())
	}
	if err := st.who.Check(showLock, q.Name); err != nil {
		return err
	}
	end, err := st.server.service.Begin(st.who, usage.Urgent)
	if err != nil {
		return err
	}
	st.work.Go(func() {
		defer st.server.service.Panics.Contain(protocolName, st.End)
		defer end()
		st.reads <- struct{}{}
		defer func() { <-st.reads }()
		lock, err := st.readLock(q)
		if err != nil {
			st.reject(id, err)
			return
		}
		st.send(streamMessage{ID: id, Status: api.StatusOK.String(), Lock: lock})
	})
	return nil
}

func (st *sessionStream) readLock(q backend.Query) ([]byte, error) {
	free, err := st.server.service.Take(st.who, usage.UnreadBytes, pageMemory, usage.Urgent)
	if err != nil {
		return nil, err
	}
	defer free()
	ctx, cancel := context.WithTimeout(st.who.Context(st.ctx), readTimeout)
	defer cancel()
	found, _, err := st.server.findLock(ctx, q)
	return encode(jsondoc.NewLock(found)), err
}

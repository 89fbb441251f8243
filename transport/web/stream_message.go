package web

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// statusRetry is the status of all errors after which the client sends the same line again.
const statusRetry = "retry"

// A streamMessage is a line for the client: a response, or an event.
type streamMessage struct {
	Event   string          `json:"event,omitempty"`
	Seen    api.EventID     `json:"seen,omitempty"`
	ID      api.Seq         `json:"id,omitempty"`
	Status  string          `json:"status,omitempty"`
	Error   string          `json:"error,omitempty"`
	Retry   int64           `json:"retry_ms,omitempty"`
	Session api.SessionID   `json:"session,omitempty,string"`
	Cluster string          `json:"cluster,omitempty"`
	Forgets string          `json:"forgets,omitempty"`
	Brief   bool            `json:"brief,omitempty"` // clients of 0.2.0 send that field only after this
	At      int64           `json:"at_ms,omitempty"`
	Last    *api.EventID    `json:"last_event,omitempty"` // of a renewal, even if it is 0
	Stamp   stamp           `json:"stamp,omitempty"`
	Until   int64           `json:"until_ms,omitempty"`
	Grant   api.GrantID     `json:"grant,omitempty,string"`
	Tokens  []string        `json:"tokens,omitempty"`
	Count   uint32          `json:"count,omitempty"`
	Keeps   bool            `json:"keeps_ticket,omitempty"`
	Lock    json.RawMessage `json:"lock,omitempty"`
	Tick    *streamTick     `json:"tick,omitempty"`
	Blocker *blocker        `json:"blocked_by,omitempty"`
	Role    service.Role    `json:"role,omitempty"`
	Members []string        `json:"members,omitempty"`
}

// A stamp is the exact machine time of a result, for api.Command.Observed. It has a fixed width,
// so that clients can compare stamps as strings.
type stamp api.Instant

func (s stamp) MarshalText() ([]byte, error) {
	var raw [8]byte // nearly every message has a stamp, and fmt would allocate twice
	binary.BigEndian.PutUint64(raw[:], uint64(s))
	return hex.AppendEncode(nil, raw[:]), nil
}

func (s *stamp) UnmarshalText(text []byte) error {
	at, err := strconv.ParseUint(string(text), 16, 63)
	if err != nil {
		return errors.New("stamp must be copied from a response or an event")
	}
	*s = stamp(at)
	return nil
}

// size estimates the memory that a message takes until the client has read it.
func (m *streamMessage) size() int {
	return 256 + len(m.Error) + len(m.Lock) + 32*len(m.Tokens) + m.Blocker.size()
}

// newResultMessage describes the result of request id.
func newResultMessage(id api.Seq, r *api.Result) streamMessage {
	m := streamMessage{ID: id, Status: r.Status.String(), Tick: newStreamTick(r), Blocker: newBlocker(r)}
	switch r.Status {
	case api.StatusQueued:
	case api.StatusOK:
		m.Until = int64(r.Until) / int64(api.Millisecond)
		if r.Count > 0 { // an acquire
			m.Grant, m.Count = r.Grant, r.Count
			m.Keeps = r.KeepsTicket() // the other use of that detail, Need, is not in this protocol
			for _, token := range append([]api.Token{r.Token}, r.Rest.All()...) {
				m.Tokens = append(m.Tokens, strconv.FormatUint(uint64(token), 10))
			}
		}
	case api.StatusLate:
		m.Error = backend.ErrorOf(*r).Error()
		if r.Advice() != "" { // from a bridge, whose store was unable to hand the lock over
			m.Status, m.Error = defaultCode(http.StatusServiceUnavailable), r.Advice()
		}
	default:
		m.Error = backend.ErrorOf(*r).Error()
	}
	return m
}

// rejection describes an error of the node, as opposed to a result of the state machine.
func (st *sessionStream) rejection(id api.Seq, err error) streamMessage {
	e := st.server.toHTTPError(http.Header{}, sessionStreamPath, err)
	m := streamMessage{ID: id, Status: e.code, Error: e.text}
	if e.status == http.StatusTooManyRequests || e.status == http.StatusServiceUnavailable ||
		e.status == http.StatusInternalServerError {
		m.Status, m.Retry = statusRetry, min(backend.PauseAfter(err, streamBackoff), streamRetryMax).Milliseconds()
	}
	return m
}

// reject responds to a request with an error of the node. If the stream's auth token has been
// revoked, the stream ends instead, and the client retries the request with its current auth token.
func (st *sessionStream) reject(id api.Seq, err error) {
	if denied, ok := errors.AsType[*access.Denied](err); ok && denied.BadAuthToken {
		st.fail(err)
		return
	}
	st.send(st.rejection(id, err))
}

// Respond implements service.Receiver.
func (st *sessionStream) Respond(k api.Key, r api.Result, err error) {
	opening, why := k.Class == api.ClassNonce, err
	if why == nil {
		why = backend.ErrorOf(r)
	}
	switch {
	case r.Status == api.StatusSeqReused:
		st.send(streamMessage{Event: "ended", Status: r.Status.String(),
			Error: "two requests had the same id: a copy of this process uses the same session"})
	case errors.Is(why, backend.ErrSessionGone), errors.Is(why, backend.ErrBadSecret):
		// The response does not reveal whether the session exists.
		st.send(streamMessage{Event: "ended", Status: codeNoSession, Error: backend.ErrSessionGone.Error()})
	case opening && err != nil:
		st.fail(err)
	case opening && why != nil:
		st.send(streamMessage{Event: "error", Status: r.Status.String(), Error: why.Error()})
	case opening:
		if r.Session == 0 { // the attach; its events follow
			st.send(streamMessage{
				Event: "opened", Session: st.session, Cluster: st.cluster, Forgets: st.server.service.Forgets(),
				Brief: true,
			})
		}
		st.opening <- r
	case k.Class == api.ClassRenewal && errors.Is(err, backend.ErrForbidden):
		st.fail(err) // on a new connection, the client presents its current credentials
	case err != nil:
		st.reject(k.Seq, err)
	default:
		st.respond(k, &r)
	}
}

func (st *sessionStream) respond(k api.Key, r *api.Result) {
	m := newResultMessage(k.Seq, r)
	//fault:stream-rejection-renews r.Status -> api.StatusOK
	switch r.Status {
	case api.StatusOK, api.StatusQueued, api.StatusBusy, api.StatusNotHeld:
		// Rounded up, so that the client underestimates the time until a max hold ends.
		m.At = int64(r.At)/int64(api.Millisecond) + 1
		m.Stamp = stamp(r.At)
	default: // other statuses might come from the node, without a machine time
	}
	if k.Class == api.ClassRenewal && r.Status == api.StatusOK {
		m.Last = new(r.LastEvent())
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.server.isBridge {
		st.respondAsBridge(k, r, m)
		return
	}
	st.queue(m)
	if k.Class == api.ClassRenewal {
		st.latest = max(st.latest, r.LastEvent())
		if st.latest > st.seen {
			st.queue(streamMessage{Event: "behind"})
		}
	}
}

// Event implements service.Receiver. The state machine's events can be duplicated, reordered or
// dropped, and the client gets them in order: after a gap, its next renewal resends them.
func (st *sessionStream) Event(o *api.Outcome) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	switch {
	case o.Kind == api.OutcomeEnded && o.Result.Status == api.StatusOK:
		st.queue(streamMessage{Event: "ended", Status: "closed", Error: "the session was closed"})
	case o.Kind == api.OutcomeEnded:
		st.queue(streamMessage{Event: "ended", Status: codeNoSession, Error: backend.ErrSessionGone.Error()})
	case o.Event == st.seen+1 && st.events < streamEventsMax:
		st.seen++
		st.events++
		st.queue(newEventMessage(o))
		st.releaseRenewals()
	case o.Event > st.seen:
		if st.latest <= st.seen {
			st.queue(streamMessage{Event: "behind"})
		}
		st.latest = max(st.latest, o.Event)
	}
	return true
}

func newEventMessage(o *api.Outcome) streamMessage {
	m := streamMessage{Event: "other"}
	switch o.Kind {
	case api.OutcomeGranted:
		m = newResultMessage(o.Key.Seq, &o.Result)
		m.Event = "done"
	case api.OutcomeLoss:
		m = streamMessage{Event: "lost", Grant: o.Result.Grant, Status: o.Result.Status.String(),
			Error: "an operator released it, or the service has lost it"}
		switch o.Result.Status {
		case api.StatusMaxHold:
			m.Error = "its max hold expired"
		case api.StatusEnding:
			m.Error = "the fleet's last replica is stopping"
		default:
		}
	case api.OutcomeRecall:
		m = streamMessage{Event: "wanted", Grant: o.Result.Grant}
	default: // reported as "other"
	}
	m.Seen, m.Stamp = o.Event, stamp(o.Result.At)
	return m
}

// End implements service.Receiver.
func (st *sessionStream) End() { st.end() }

// fail ends the stream with an error event.
func (st *sessionStream) fail(err error) {
	m := st.rejection(0, err)
	m.Event, m.Retry = "error", 0
	st.send(m)
}

func (st *sessionStream) send(m streamMessage) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.queue(m)
}

// queue passes a message to the writer. A client that leaves more unread than its quota allows is
// disconnected. mu must be held.
func (st *sessionStream) queue(m streamMessage) {
	if st.closed {
		return
	}
	if st.charge(m.size()) != nil {
		st.closed = true
		st.end()
		return
	}
	st.out, st.closed = append(st.out, m), m.Event == "ended" || m.Event == "error"
	wait.Wake(st.wake)
}

// write sends the queued messages in batches, until the stream ends. It reports whether it has
// written the last message.
func (st *sessionStream) write() (closed bool) {
	defer close(st.written)
	for !closed {
		select {
		case <-st.wake:
		case <-st.ctx.Done():
			return false
		}
		st.mu.Lock()
		batch := st.out
		st.out = nil
		st.events = 0
		closed = st.closed
		now := st.standing
		st.mu.Unlock()
		if st.writeBatch(now, batch) != nil {
			return false
		}
	}
	return true
}

// writeBatch sends the changes of the node's standing, and then the batch.
func (st *sessionStream) writeBatch(now standing, batch []streamMessage) error {
	var lines bytes.Buffer
	lines.Grow(min(len(batch)*streamLineSizeUsual, streamMessageSize))
	encoder, size := json.NewEncoder(&lines), 0
	for _, event := range now.changesSince(st.standingSent) {
		_ = encoder.Encode(event)
	}
	st.standingSent = now
	for i := range batch {
		if lines.Len() >= streamMessageSize {
			if err := st.socket.write(lines.Bytes()); err != nil {
				return err
			}
			lines.Reset()
		}
		_ = encoder.Encode(&batch[i]) // its types cannot fail
		size += batch[i].size()
		if batch[i].Event == "" {
			<-st.inFlight
		}
	}
	defer st.refund(size)
	if lines.Len() == 0 {
		return nil
	}
	return st.socket.write(lines.Bytes())
}

// charge counts memory against the client's quota, until refund or the end of the connection.
func (st *sessionStream) charge(bytes int) error {
	if conn := st.who.Usage(); conn != nil {
		return service.TakeUnread(conn, bytes)
	}
	return nil
}

func (st *sessionStream) refund(bytes int) {
	if conn := st.who.Usage(); conn != nil {
		conn.Add(usage.UnreadBytes, -bytes)
	}
}

package workload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// retryAfter is the delay before a client retries a command.
const retryAfter = 20 * time.Millisecond

// A session uses a backend.Backend directly, bypassing lockapi.Client, which could mask bugs.
type session struct {
	client   *client
	id       api.SessionID
	recorded uint64      // its ID in the history
	opening  api.Command // repeating it returns the ID
	secret   api.Secret
	ttl      api.Duration
	seq      api.Seq
	renewal  api.Seq
	seen     api.EventID
	held     []held
	closed   bool // a close got a response
	events   chan api.Outcome
	ctx      context.Context
	stop     context.CancelFunc
	attempt  api.Seq // sequence number of the last attach
	detach   func()  // ends the current attachment
}

type held struct {
	grant   api.GrantID
	specs   []api.LockSpec
	wants   []history.LockSpec
	tokens  []uint64 // parallel to wants
	resumed ticket   // zero unless the grant is from a resume
}

// sendWithRetry retries a command until it gets a response. Each attempt can use a different
// backend, or two at the same time. The error is ErrUnknown if the timeout expired and the command
// might have been executed. s is the sending session, or nil if it is not open yet.
func (c *client) sendWithRetry(ctx context.Context, s *session, cmd api.Command) (api.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, c.load.Timeout)
	defer cancel()
	sent := false
	for {
		r, err := c.send(ctx, cmd)
		switch {
		case err == nil && r.Status == api.StatusBadSecret && s != nil: // this node has not seen the secret
			err = s.attach(ctx, c.index)
		case err == nil:
			return r, nil
		default:
			sent = sent || errors.Is(err, lockapi.ErrUnknown)
			c.switchBackend()
		}
		if err == nil {
			continue
		}
		select {
		case <-ctx.Done():
			if sent {
				return api.Result{}, fmt.Errorf("%w: %w", lockapi.ErrUnknown, err)
			}
			return api.Result{}, err
		case <-time.After(retryAfter):
		}
	}
}

// send sends a command to one backend, or to two concurrently, which must respond identically.
func (c *client) send(ctx context.Context, cmd api.Command) (api.Result, error) {
	if !c.sendsTwice() {
		return c.backend().Do(ctx, cmd)
	}
	type answer struct {
		r   api.Result
		err error
	}
	other := make(chan answer, 1)
	b := c.backends[c.rng.IntN(len(c.backends))]
	go func() {
		r, err := b.Do(ctx, cmd)
		other <- answer{r, err}
	}()
	r, err := c.backend().Do(ctx, cmd)
	o := <-other
	r.DropBlocker() // it is not replicated, so only the first response has it
	o.r.DropBlocker()
	switch {
	case err == nil && o.err == nil && r != o.r && isFinal(cmd.Op, r) && isFinal(cmd.Op, o.r):
		cmd.HoldKey = "" // a report has no ticket
		c.fail("one command got two different responses: %+v and %+v to %+v", r, o.r, cmd)
	case o.err == nil && o.r.Status != api.StatusBadSecret && (err != nil || !isFinal(cmd.Op, r)):
		return o.r, nil
	case errors.Is(o.err, lockapi.ErrUnknown) && (err != nil || r.Status == api.StatusBadSecret):
		return api.Result{}, o.err
	}
	return r, err
}

// isFinal reports whether every duplicate of the command must get this response. Opens, renewals
// and acquires that are still waiting get a fresh response each time.
func isFinal(op api.Op, r api.Result) bool {
	switch op {
	case api.OpAcquire, api.OpRelease, api.OpStore, api.OpDetach, api.OpFinish:
		return r.Status != api.StatusQueued && r.Status != api.StatusSessionGone && r.Status != api.StatusBadSecret
	default:
		return false
	}
}

// open opens a session. It returns nil if that fails.
func (c *client) open(ctx context.Context) *session {
	ttl := c.load.TTL/2 + time.Duration(c.rng.Int64N(int64(c.load.TTL)*3/2+1))
	s := &session{client: c, ttl: max(api.Duration(ttl), api.TTLMin), events: make(chan api.Outcome, 64)}
	_, _ = rand.Read(s.secret[:])
	cmd := api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: s.secret, TTL: s.ttl, Label: fmt.Sprintf("client %d", c.number),
	}
	s.opening = cmd
	open := history.Op{Kind: history.Open}
	if c.sessionsExpire() {
		open.TTL = int64(s.ttl)
	}
	op := c.call(open)
	r, err := c.sendWithRetry(ctx, nil, cmd)
	if err != nil || r.Status != api.StatusOK {
		c.record(op, r, err)
		if errors.Is(err, lockapi.ErrUnknown) {
			c.load.remains.addSession(s)
		}
		return nil
	}
	s.id = r.Session
	s.recorded = uint64(s.id)
	if c.separate {
		s.recorded = uint64(c.number) // another backend can use the same ID
	}
	op.Session = s.recorded
	c.record(op, r, err)
	s.ctx, s.stop = context.WithCancel(ctx)
	attached, done := context.WithTimeout(ctx, c.load.Timeout)
	defer done()
	_ = s.attach(attached, c.index) // if it fails, the first command attaches
	return s
}

// attach moves the session's event stream to a backend, which then also accepts the session's
// commands.
func (s *session) attach(ctx context.Context, index int) error {
	s.attempt++
	listening, leave := context.WithCancel(s.ctx)
	outcomes, err := s.client.backends[index].Attach(listening, backend.Attachment{
		Session: s.id, Renewal: 1<<32 + s.attempt, Seen: s.seen, Secret: s.secret,
	})
	if err != nil {
		leave()
		if ctx.Err() != nil || errors.Is(err, lockapi.ErrSessionGone) {
			return err
		}
		return fmt.Errorf("attach: %w", err)
	}
	if s.detach != nil {
		s.detach()
	}
	s.detach = leave
	s.client.load.running.Go(func() {
		for o := range outcomes {
			select {
			case s.events <- o:
			case <-s.ctx.Done():
				return
			}
		}
	})
	return nil
}

// numbered assigns the session's next sequence number to a command.
func (s *session) numbered(cmd api.Command) api.Command {
	s.seq++
	cmd.Session = s.id
	cmd.Seq = s.seq
	cmd.Mark = s.seq
	cmd.Seen = s.seen
	return cmd
}

// awaitGrant waits for the outcome of the acquire with sequence number seq.
func (s *session) awaitGrant(ctx context.Context, seq api.Seq) (api.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, s.client.load.Wait+s.client.load.Timeout)
	defer cancel()
	renew := time.NewTicker(time.Duration(s.ttl) / 3)
	defer renew.Stop()
	if !s.client.sessionsExpire() && s.detach != nil {
		renew.Stop() // nothing to renew, and reattaching would mask a lost event
	}
	for {
		select {
		case o := <-s.events:
			if o.Event == s.seen+1 {
				s.seen = o.Event
			}
			switch {
			case o.Kind == api.OutcomeEnded:
				return api.Result{Status: api.StatusSessionGone}, nil
			case o.Kind == api.OutcomeGranted && o.Key.Seq == seq:
				return o.Result, nil
			}
		case <-renew.C: // renew the session, and move to a node that still responds
			s.client.switchBackend()
			if err := s.attach(ctx, s.client.index); errors.Is(err, lockapi.ErrSessionGone) {
				return api.Result{Status: api.StatusSessionGone}, nil
			}
		case <-ctx.Done():
			return api.Result{}, fmt.Errorf("%w: the wait did not end", lockapi.ErrUnknown)
		}
	}
}

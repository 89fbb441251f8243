package service

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// A delayingBackend delays responses while delaying is set, and lets the test send events.
type delayingBackend struct {
	*mem.Backend
	delaying        bool
	delayed         []func()
	subs            []*subscription
	duringSubscribe func()            // called by Subscribe, if not nil
	identities      map[api.Op]string // of the last command with each op
}

type subscription struct {
	onEvent  func(*api.Outcome) bool
	canceled bool
}

func (b *delayingBackend) deliver(do func()) {
	if b.delaying {
		b.delayed = append(b.delayed, do)
	} else {
		do()
	}
}

func (b *delayingBackend) release() {
	held := b.delayed
	b.delayed, b.delaying = nil, false
	for _, do := range held {
		do()
	}
}

func (b *delayingBackend) Submit(c api.Command, answer func(api.Key, api.Result, error)) {
	if b.identities == nil {
		b.identities = make(map[api.Op]string)
	}
	b.identities[c.Op] = c.Identity
	b.Backend.Submit(c, func(k api.Key, r api.Result, err error) { b.deliver(func() { answer(k, r, err) }) })
}

func (b *delayingBackend) Subscribe(a backend.Attachment, onEvent func(*api.Outcome) bool, answer func(error)) func() {
	sub := &subscription{onEvent: onEvent}
	b.subs = append(b.subs, sub)
	b.Submit(api.Command{
		Op: api.OpAttach, Nonce: backend.NewNonce(), Session: a.Session, Seq: a.Renewal,
		Secret:   a.Secret,
		Identity: a.Identity,
	}, func(_ api.Key, r api.Result, _ error) { answer(backend.ErrorOf(r)) })
	if b.duringSubscribe != nil {
		b.duringSubscribe()
	}
	return func() { sub.canceled = true }
}

// A recorder is a Receiver that records its calls.
type recorder struct {
	log        []string
	lastResult api.Result
	errs       []error
	full       bool
	fails      bool // Respond panics
	ended      bool
}

func (l *recorder) End() { l.ended = true }

func (l *recorder) Respond(k api.Key, r api.Result, err error) {
	if l.fails {
		panic("a bug that this test has planted")
	}
	l.log, l.lastResult = append(l.log, fmt.Sprintf("%v %d", r.Status, k.Seq)), r
	if err != nil {
		l.errs = append(l.errs, err)
	}
}

func (l *recorder) Event(o *api.Outcome) bool {
	l.log = append(l.log, fmt.Sprintf("event %d", o.Event))
	return !l.full
}

func newService(t *testing.T) (*Service, *delayingBackend) {
	t.Helper()
	b := &delayingBackend{Backend: mem.New()}
	return serve(t, b, Options{}), b
}

var secret = api.Secret{1}

func openCommand(n uint64) *api.Command {
	return &api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: n}, Secret: secret, TTL: api.Hour}
}

func acquireCommand(id api.SessionID, seq api.Seq) *api.Command {
	return &api.Command{
		Op: api.OpAcquire, Session: id, Seq: seq, Mark: 1,
		Specs: []api.LockSpec{backend.Exclusive(fmt.Sprint("n", seq))},
	}
}

func attachCommand(id api.SessionID, n api.Seq) *api.Command {
	return &api.Command{Op: api.OpAttach, Session: id, Seq: n, Secret: secret}
}

// A panic while delivering a response closes the connection. It does not crash the node, whose
// goroutine delivers it.
func TestResponsePanics(t *testing.T) {
	s, _ := newService(t)
	l := &recorder{fails: true}
	conn := s.NewConn(s.Authorizer.Caller("test", nil, nil), l, 10)
	defer conn.Close()
	conn.Submit(openCommand(1))
	if !l.ended || s.Panics.Total() != 1 {
		t.Errorf("ended: %v, with %d panics", l.ended, s.Panics.Total())
	}
}

// When too many commands are in flight at a node, on any connections, acquires and new sessions are
// refused. The error names the limit and says when to try again. Renewals and releases are accepted
// up to twice the limit. Refused commands do not reach the state machine.
func TestOverload(t *testing.T) {
	s, b := newService(t)
	s.Usage.WithLimit(usage.Commands, 8) // one client can use half, and a quarter for acquires
	one, two := &recorder{}, &recorder{}
	a, other := s.NewConn(anyone(s), one, 9), s.NewConn(anyone(s), two, 9)
	a.Submit(openCommand(1))
	id := one.lastResult.Session
	other.Submit(attachCommand(id, 1))
	b.delaying = true
	a.Submit(acquireCommand(id, 1))
	other.Submit(acquireCommand(id, 2))
	for _, c := range []*api.Command{acquireCommand(id, 3), openCommand(2)} {
		a.Submit(c)
		full := new(backend.OverloadError)
		if n := len(one.errs); n == 0 || !errors.As(one.errs[n-1], &full) || full.RetryAfter <= 0 ||
			!strings.Contains(full.What, "commands without a response at this node: unknown address has reached its quota, 2") {
			t.Fatalf("got %v; want an overload that names the quota, and when to retry", one.errs)
		}
	}
	renew := &api.Command{Op: api.OpRenew, Session: id, Seq: 1}
	for range 3 {
		a.Submit(renew)
		renew.Seq++
	}
	if len(b.delayed) != 4 || len(one.errs) != 3 {
		t.Errorf("%d in flight, refused %v", len(b.delayed), one.errs)
	}
	assert.NoError(t, s.Usage.Of("another").Take(usage.Commands, 1, usage.Ordinary), "another client is refused")
	b.release()
	a.Submit(acquireCommand(id, 3))
	if one.lastResult.Status != api.StatusOK || s.Usage.Total(usage.Commands) != 1 {
		t.Errorf("after the overload: %+v, %d in flight", one.lastResult, s.Usage.Total(usage.Commands))
	}
	a.Close()
	other.Close()
}

// A connection cannot use more sessions than its maximum. Sessions that are being opened count.
func TestSessionLimit(t *testing.T) {
	s, b := newService(t)
	l := &recorder{}
	sp := s.NewConn(anyone(s), l, 2)
	sp.Submit(openCommand(1))
	id := l.lastResult.Session
	b.delaying = true
	for n := range uint64(3) {
		sp.Submit(openCommand(n + 2))
	}
	full := new(backend.OverloadError)
	if len(b.delayed) != 1 || len(l.errs) != 2 || !errors.As(l.errs[0], &full) ||
		full.What != "sessions of one stream: 2" {
		t.Errorf("%d of three commands were sent, 1 is allowed: %v", len(b.delayed), l.errs)
	}
	b.release()
	sp.Submit(attachCommand(id, 1))
	if len(l.errs) != 2 || l.lastResult.Status != api.StatusOK {
		t.Errorf("a session that is attached already: %v", l.errs)
	}
	sp.Submit(&api.Command{Op: api.OpClose, Session: id, Seq: 1, Mark: 1})
	if l.lastResult.Status !=
		api.StatusOK {
		t.Fatalf("got %+v; want StatusOK", l.lastResult)
	}
}

// A connection cannot use a session whose secret it has not shown, and cannot send commands that
// are reserved for nodes.
func TestCommandsNeedTheSecret(t *testing.T) {
	s, _ := newService(t)
	owner, l := &recorder{}, &recorder{}
	s.NewConn(anyone(s), owner, 9).Submit(openCommand(1))
	id := owner.lastResult.Session
	sp := s.NewConn(anyone(s), l, 9)
	wrong := attachCommand(id, 1)
	wrong.Secret[0]++
	for i, c := range []*api.Command{acquireCommand(id, 1), wrong, acquireCommand(id, 1)} {
		sp.Submit(c)
		if len(l.errs) != i+1 || errors.Is(l.errs[i], ErrNotAttached) != (i != 1) ||
			!errors.Is(l.errs[i], backend.ErrBadSecret) {
			t.Fatalf("%d: got %v; want one more ErrBadSecret", i, l.errs)
		}
	}
	for _, c := range []*api.Command{{Op: api.OpTakeover}, {Op: api.OpLevel}, {Op: api.OpRead},
		{Op: api.OpOpen, TTL: api.Hour}} {
		sp.Submit(c)
		if l.lastResult.Status != api.StatusLevel && l.lastResult.Status != api.StatusInvalid {
			t.Errorf("%+v: got %+v; want StatusLevel or StatusInvalid", c, l.lastResult)
		}
	}
	sp.Submit(attachCommand(id, 2))
	sp.Submit(acquireCommand(id, 1))
	if l.lastResult.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", l.lastResult)
	}
}

// Events that arrive before the response to their attach are delivered after it. A second attach
// ends the first subscription, and the end of the connection ends the last.
func TestEventsFollowTheResponse(t *testing.T) {
	s, b := newService(t)
	l := &recorder{}
	sp := s.NewConn(anyone(s), l, 9)
	sp.Submit(openCommand(1))
	id := l.lastResult.Session
	event := func(n api.EventID) *api.Outcome {
		return &api.Outcome{Kind: api.OutcomeLoss, Event: n, Key: api.Key{Session: id}}
	}
	b.delaying, l.log = true, nil
	sp.Submit(attachCommand(id, 5))
	for n := range api.EventID(earlyEventsMax + 1) {
		if accepted := b.subs[0].onEvent(event(n + 1)); accepted != (n < earlyEventsMax) {
			t.Fatalf("event %d: accepted %v", n+1, accepted)
		}
	}
	if len(l.log) != 0 {
		t.Fatalf("called before the answer: %v", l.log)
	}
	b.release()
	b.subs[0].onEvent(event(99))
	if want := []string{"ok 0", "event 1", "event 2"}; len(l.log) != earlyEventsMax+2 || !slices.Equal(l.log[:3], want) ||
		l.log[earlyEventsMax+1] != "event 99" {
		t.Fatalf("got %v; want the response, and then the events that fit", l.log)
	}
	l.full = true
	if b.subs[0].onEvent(event(100)) {
		t.Error("an event was accepted by a full receiver")
	}
	sp.Submit(attachCommand(id, 6))
	if !b.subs[0].canceled || b.subs[1].canceled {
		t.Errorf("first subscription canceled: %v, second: %v", b.subs[0].canceled, b.subs[1].canceled)
	}
	b.delaying = true
	sp.Submit(attachCommand(id, 7))
	before := len(l.log)
	sp.Close()
	b.release()
	b.subs[1].onEvent(event(101))
	if !b.subs[1].canceled || !b.subs[2].canceled || len(l.log) != before {
		t.Errorf("after Close: %v, %v, %v", b.subs[1].canceled, b.subs[2].canceled, l.log[before:])
	}
}

// If a connection ends while the backend handles its attach, the subscription ends.
func TestCloseDuringAttach(t *testing.T) {
	s, b := newService(t)
	l := &recorder{}
	sp := s.NewConn(anyone(s), l, 9)
	sp.Submit(openCommand(1))
	b.duringSubscribe = sp.Close
	sp.Submit(attachCommand(l.lastResult.Session, 1))
	if !b.subs[0].canceled {
		t.Error("the subscription was not canceled")
	}
}

// anyone is a client of a service without a policy.
func anyone(s *Service) *access.Caller { return s.Authorizer.Caller("test", nil, nil) }

// A connection's in-flight attaches per session are limited, because each adds work to every event.
func TestAttachesAreLimited(t *testing.T) {
	s, b := newService(t)
	l := &recorder{}
	conn := s.NewConn(anyone(s), l, 10)
	defer conn.Close()
	conn.Submit(openCommand(1))
	id := l.lastResult.Session
	b.delaying = true
	for n := range api.Seq(attachesMax + 1) {
		conn.Submit(attachCommand(id, n+1))
	}
	if full := new(backend.OverloadError); len(b.delayed) != attachesMax || len(l.errs) != 1 ||
		!errors.As(l.errs[0], &full) {
		t.Errorf("%d attaches were sent: %v", len(b.delayed), l.errs)
	}
	b.release()
	conn.Submit(attachCommand(id, 99))
	if len(l.errs) != 1 || len(conn.attaching) != 0 {
		t.Errorf("%v, %d in flight", l.errs, len(conn.attaching))
	}
}

// Each command carries its sender's identity, whatever the client claims and whichever session it
// names.
func TestCommandsHaveTheirSender(t *testing.T) {
	s, b := newService(t)
	l := &recorder{}
	conn := s.NewConn(s.Authorizer.Caller("test", &net.TCPAddr{IP: net.IPv4(10, 0, 0, 7)}, nil), l, 10)
	defer conn.Close()
	conn.Submit(openCommand(1))
	id := l.lastResult.Session
	conn.Submit(attachCommand(id, 1))
	for i, op := range []api.Op{api.OpRenew, api.OpAcquire, api.OpRelease, api.OpExtend, api.OpAbandon,
		api.OpStore, api.OpClose} {
		conn.Submit(&api.Command{Op: op, Session: id, Seq: api.Seq(i + 1), Identity: "another"})
	}
	for op := api.OpOpen; op <= api.OpStore; op++ {
		if op.ClientMaySend() && b.identities[op] != "10.0.0.7" {
			t.Errorf("%v of %q", op, b.identities[op])
		}
	}
}

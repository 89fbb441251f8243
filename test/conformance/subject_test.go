//go:build unix

package conformance

import (
	"bufio"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A subject is a client for the suite to test, written from PROTOCOL.md, with
// its driver. It can have one planted bug. All its methods run under mu.
type subject struct {
	mu  sync.Mutex
	bug string
	out *json.Encoder

	endpoints  []string
	ttl        time.Duration
	closed     bool
	reports    int            // results of runs without a response
	background bool           // releases return before their responses
	releasing  map[*hold]bool // the pending ones
	holds      map[clientdriver.ID]*hold
	stores     map[string][]clientdriver.Request // for each name; the first is in flight
	session
	link
}

// A hold is an acquire, and then its grant.
type hold struct {
	clientdriver.Request
	call        int64 // the id of its request; 0 once that has a final result
	began       time.Time
	result      line
	secret      string         // of the session that sent it
	ticket      *ticket.Ticket // that it resumes
	detached    bool
	delivered   bool
	running     bool      // its work
	stopped     bool      // its work was told to stop
	retained    time.Time // when it expired, until it is released
	interrupted bool      // its session's lease has run out at some time
	ended       bool
	promised    time.Time // its deadline by earlier samples
}

func runSubject(bug string) {
	clients := map[int]*subject{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var r clientdriver.Request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			panic(err)
		}
		if r.Op == "connect" {
			clients[r.Client] = newSubject(bug)
		}
		if r.Fake {
			r.Endpoints = []string{os.Getenv(fakeVariable)}
		}
		s := clients[r.Client]
		s.locked(func() { s.execute(r) })
	}
}

func newSubject(bug string) *subject {
	s := &subject{
		bug: bug, out: json.NewEncoder(os.Stdout), holds: map[clientdriver.ID]*hold{},
		stores: map[string][]clientdriver.Request{}, releasing: map[*hold]bool{},
		link: link{
			known: map[string][]string{}, resolving: map[string]bool{}, targets: map[string]*target{},
			obstacles: map[string]string{},
		},
	}
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			s.locked(s.tick)
		}
	}()
	return s
}

func (s *subject) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *subject) respond(r clientdriver.Response) { _ = s.out.Encode(r) }

func (s *subject) execute(r clientdriver.Request) {
	if s.awaitsRelease(r) || s.awaitsLastTerm(r) {
		time.AfterFunc(10*time.Millisecond, func() { s.locked(func() { s.execute(r) }) })
		return
	}
	h := s.holds[r.Grant]
	answer := func(ok bool) { s.respond(clientdriver.Response{ID: r.ID, OK: ok}) }
	switch r.Op {
	case "hosts":
		s.resolver = r
		answer(true)
	case "connect":
		s.resolver = r
		s.background = r.BackgroundRelease
		s.endpoints, s.ttl = r.Endpoints, time.Duration(r.TTLMillis)*time.Millisecond
		features := []string{
			"shared", "permits", "all", "max_hold", "cancel", "lost", "inspect", "election", "within",
			"min_hold", "note", "wanted", "values", "jobs", "job_arguments", "hosts", "background_release", "work",
			"detach", "blocker",
		}
		if s.bug == "no features" {
			features = nil
		}
		s.respond(clientdriver.Response{ID: r.ID, OK: true, Features: features})
	case "acquire":
		s.holds[r.ID] = &hold{Request: r, began: time.Now()}
		s.acquire(s.holds[r.ID])
	case "check":
		answer(s.check(h))
	case "release", "extend":
		s.change(r, h, answer)
	case "detach", "hand_off":
		s.detach(r, h)
	case "discard":
		t, _ := ticket.Parse(r.Ticket)
		s.finishTicket(t, func() { answer(true) })
	case "cancel":
		s.fail(h, "canceled")
		answer(true)
	case "watch":
		s.send(fields{"op": "watch", "grant": h.result.Grant}, nil)
		answer(true)
	case "store":
		s.store(r)
	case "inspect", "leader", "load":
		s.inspect(r)
	case "revoke":
		answer(s.bug == "revokes nothing" || s.revoke(r.Name))
	case "close":
		returns := sync.OnceFunc(func() { answer(true) })
		s.close(returns)
		time.AfterFunc(usualTimeout, func() { s.locked(returns) })
		if h != nil && s.bug != "waits for its own caller" {
			returns()
		}
	}
}

// awaitsRelease reports whether a pending release must finish before a request.
func (s *subject) awaitsRelease(r clientdriver.Request) bool {
	for h := range s.releasing {
		for _, released := range h.Locks {
			conflicts := func(l clientdriver.Lock) bool {
				return l.Name == released.Name && (r.WaitMillis == 0 || l.Limit != released.Limit)
			}
			if r.Op == "close" || r.Name == released.Name || slices.ContainsFunc(r.Locks, conflicts) {
				return s.bug != "overtakes its release"
			}
		}
	}
	return false
}

// close ends the waits, and the session once all work has returned and reported.
func (s *subject) close(then func()) {
	s.closed = true
	if s.reports > 0 && s.bug == "closes without its results" {
		then()
		return
	}
	busy := s.reports > 0
	for _, h := range s.holds {
		busy = busy || h.running && s.bug != "closes under work" || h.Work && s.isReleasing(h)
	}
	for _, h := range s.holds {
		if s.bug == "closes without abandoning" {
			h.call = 0
		}
		if !s.isNested(h) {
			s.fail(h, "closed")
		}
		s.stop(h)
		h.ended = h.ended || !busy
	}
	if busy && s.bug == "forgets to close" {
		return
	}
	if busy {
		time.AfterFunc(10*time.Millisecond, func() { s.locked(func() { s.close(then) }) })
		return
	}
	time.AfterFunc(s.ttl, func() { s.locked(then) })
	s.closeSession(then)
}

// closeSession sends close once every abandon has its response.
func (s *subject) closeSession(then func()) {
	if s.secret == "" {
		then()
		return
	}
	for _, p := range s.pending {
		if p.request["op"] == "abandon" {
			p.then = func(line) { s.closeSession(then) }
			return
		}
	}
	s.send(fields{"op": "close"}, func(line) { then() })
}

func (s *subject) inspect(r clientdriver.Request) {
	s.send(fields{"op": "inspect", "name": r.Name}, func(l line) {
		response := clientdriver.Response{ID: r.ID, Holders: len(l.Lock.Holders), Waiters: len(l.Lock.Waiters)}
		for _, holder := range l.Lock.Holders {
			response.OK, response.Candidate = true, holder.Owner
		}
		if stored := l.Lock.Stored; r.Op == "load" {
			response = clientdriver.Response{ID: r.ID, OK: stored.Value != "", Value: stored.Value, Token: stored.Token}
		}
		s.respond(response)
	})
}

func (s *subject) revoke(name string) bool {
	path := "/v1/locks/" + url.PathEscape(name) + "/revoke"
	response, err := http.Post("http://"+s.endpoints[0]+path, "application/json", strings.NewReader("{}"))
	return err == nil && response.Body.Close() == nil
}

func (s *subject) store(r clientdriver.Request) {
	name := s.holds[r.Grant].Locks[0].Name
	if s.bug == "stores concurrently" {
		name = r.Value
	}
	s.stores[name] = append(s.stores[name], r)
	if len(s.stores[name]) == 1 {
		s.storeNext(name)
	}
}

func (s *subject) storeNext(name string) {
	if len(s.stores[name]) == 0 {
		return
	}
	r := s.stores[name][0]
	h := s.holds[r.Grant]
	finish := func(l line) {
		s.respond(clientdriver.Response{ID: r.ID, OK: l.Status == "ok"})
		s.stores[name] = s.stores[name][1:]
		s.storeNext(name)
	}
	switch {
	case r.Value == "" && s.bug == "deletes no value":
		finish(line{Status: "ok"})
	case s.check(h) || s.bug == "stores after a loss":
		s.send(fields{"op": "store", "grant": h.result.Grant, "name": h.Locks[0].Name, "value": r.Value}, finish)
	default:
		finish(line{})
	}
}

func (s *subject) notifyWanted(grant string) {
	for _, h := range s.holds {
		if h.result.Grant == grant || s.bug == "wants every grant" {
			s.respond(clientdriver.Response{Wanted: h.ID})
		}
	}
}

// change releases or extends a grant.
func (s *subject) change(r clientdriver.Request, h *hold, answer func(bool)) {
	if h.Job != nil {
		s.finishRun(h, r, answer)
		return
	}
	valid := s.check(h)
	if r.Op == "release" {
		h.running = false
		if s.bug != "keeps lost grants" {
			s.releaseRetained(h)
		}
	}
	if !valid {
		answer(h.detached || s.background && s.bug == "hides an expired lease")
		return
	}
	request := fields{"op": r.Op, "grant": h.result.Grant}
	if s.frees(r, h) {
		request["frees"] = true
	}
	h.ended = r.Op == "release"
	if !h.ended {
		request["max_hold_ms"] = r.MaxHoldMillis
	}
	if h.ended && s.background {
		s.releasing[h] = true
		s.send(request, func(line) { delete(s.releasing, h) })
		answer(true)
		return
	}
	s.send(request, func(l line) {
		h.result.UntilMillis = max(h.result.UntilMillis, l.UntilMillis)
		if request["frees"] == true && l.Status != "ok" && s.bug != "forgets a success" {
			s.finishTicket(h.ticket, func() {})
		}
		workFailed := h.ended && h.Work && h.interrupted
		answer(l.Status == "ok" && !workFailed || l.Status == "ended" && s.bug == "takes ended for a release")
	})
}

func (s *subject) acquire(h *hold) {
	if s.closed && !s.isNested(h) {
		s.fail(h, "closed")
		return
	}
	if h.Ticket != "" && !s.readTicket(h) {
		s.failResume(h, "invalid")
		return
	}
	var within []string
	for _, id := range h.Within {
		if outer := s.holds[id]; !outer.retained.IsZero() && !s.check(outer) {
			s.fail(h, "lost")
			return
		}
		within = append(within, s.holds[id].result.Grant)
	}
	if s.bug == "locks are shared" {
		h.Locks[0].Mode = "shared"
	}
	h.result = line{}
	var salt uint32
	if s.bug != "has no salt" {
		salt = rand.Uint32()
	}
	request := fields{
		"op": "acquire", "locks": h.Locks, "wait_ms": h.WaitMillis, "max_hold_ms": h.MaxHoldMillis,
		"candidate": h.Candidate, "within": within, "salt": salt,
		"min_hold_ms": h.MinHoldMillis, "who": h.Who, "why": h.Why,
	}
	switch s.bug {
	case "drops min holds":
		delete(request, "min_hold_ms")
	case "drops reasons":
		delete(request, "why")
	case "sends notes as owners":
		request["owner"] = admin.RunOwner(h.Who, h.Why)
		request["who"], request["why"] = "", ""
	}
	if h.ticket != nil {
		request["resume"], request["hold_key"], request["stage"] = true, h.ticket.Key, h.ticket.Stage
	}
	if h.Job != nil {
		s.addJob(request, h.Job)
	}
	h.call = s.send(request, func(l line) { s.finish(h, l) })
	h.secret = s.secret
}

// finish handles an acquire's response or done event.
func (s *subject) finish(h *hold, l line) {
	if h.ended && h.call != 0 && l.Status == "ok" && s.bug == "releases instead of abandoning" {
		s.send(fields{"op": "release", "grant": l.Grant}, nil)
	}
	if h.ended || h.call == 0 || l.Status == "queued" || l.Status == "ended" {
		return
	}
	if h.Job != nil && s.skipsTick(h, l) || s.failResume(h, l.Status) {
		return
	}
	switch l.Status {
	case "ok":
		h.call, h.result = 0, l
		if s.isValid(h) || s.bug == "delivers expired grants" {
			s.deliver(h)
			return
		}
		s.send(fields{"op": "renew"}, func(l line) {
			if s.isValid(h) {
				s.deliver(h)
			} else if l.Status != "ended" {
				s.fail(h, "lost")
			}
		})
	case "busy", "timeout":
		h.ended = true
		s.respond(clientdriver.Response{ID: h.ID, Message: l.Blocker.message()})
	default:
		s.fail(h, l.Status)
	}
}

func (s *subject) deliver(h *hold) {
	if h.ended {
		return
	}
	h.delivered, h.running = true, h.Job != nil || h.Work
	if s.bug == "tokens are floats" {
		h.result.Tokens[0] = clientdriver.Token(float64(h.result.Tokens[0]))
	}
	s.respond(clientdriver.Response{ID: h.ID, OK: true, Tokens: h.result.Tokens, SlotMillis: h.result.Tick.SlotMillis})
}

// fail ends an acquire, unless it has finished.
func (s *subject) fail(h *hold, code string) {
	if h.delivered || h.ended {
		return
	}
	h.ended = true
	if (code == "forbidden" || code == "from_the_future") && s.bug == "forgets a refused acquire" {
		h.call = 0
	}
	if h.call != 0 && s.bug != "releases instead of abandoning" {
		s.send(fields{"op": "abandon", "target": h.call}, nil)
	} else if h.result.Grant != "" {
		s.send(fields{"op": "release", "grant": h.result.Grant, "void": s.bug != "voids nothing"}, nil)
	}
	s.respond(clientdriver.Response{ID: h.ID, Error: code, Message: s.explain(h)})
}

// deadline returns when a grant ends. It never decreases.
func (s *subject) deadline(h *hold) time.Time {
	from, ends := s.newest, s.newest.at+s.ttl
	if h.result.UntilMillis != 0 && s.bug != "ignores max holds" {
		ends = min(ends, time.Duration(h.result.UntilMillis)*time.Millisecond)
	}
	if s.bug == "keeps its first offset" || s.bug == "keeps an offset for max holds" && h.result.UntilMillis != 0 {
		from = s.first
	}
	margin := max((ends-s.newest.at)/10, 200*time.Millisecond)
	if s.bug == "has no margin" {
		margin = 0
	}
	if deadline := from.sent.Add(ends - from.at - margin); deadline.After(h.promised) {
		return deadline
	}
	return h.promised
}

func (s *subject) isValid(h *hold) bool {
	return s.secret != "" && !slices.Contains(s.revoked, h.result.Grant) &&
		(time.Now().Before(s.deadline(h)) || s.bug == "never expires")
}

// check reports whether a grant is valid, and ends it if it has expired.
func (s *subject) check(h *hold) bool {
	if !h.delivered || h.ended {
		return false
	}
	valid := s.isValid(h)
	if !valid {
		h.ended = true
		h.interrupted = h.result.UntilMillis == 0 || time.Duration(h.result.UntilMillis)*time.Millisecond >= s.newest.at+s.ttl
		s.respond(clientdriver.Response{Lost: h.ID})
		s.stop(h)
		h.retained = time.Now()
	}
	return valid
}

func (s *subject) checkAll() {
	for _, h := range s.holds {
		s.check(h)
		s.reviveIfProven(h)
		s.releaseIfDue(h)
	}
}

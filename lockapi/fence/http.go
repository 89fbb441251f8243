package fence

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
)

// Header is the request header that carries the fencing token, in decimal.
const Header = "Lockd-Token"

// SetToken sets the token in a request's headers.
func SetToken(h http.Header, token lockapi.Token) { h.Set(Header, token.String()) }

// TokenOf returns the token in a request's headers. Unless there is exactly one valid token, the
// error is lockapi.ErrInvalid.
func TokenOf(h http.Header) (lockapi.Token, error) {
	values := h.Values(Header)
	if len(values) != 1 {
		return 0, fmt.Errorf("%w: got %d %s headers, want one with the lock's fencing token",
			lockapi.ErrInvalid, len(values), Header)
	}
	n, err := strconv.ParseUint(values[0], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: the header %s is %s, not a number", lockapi.ErrInvalid, Header,
			usertext.Quote(values[0]))
	}
	return lockapi.Token(n), checkToken(lockapi.Token(n))
}

// Handler returns a handler that calls next only if the request's token is at least the highest
// seen for the same resource. It responds 412 (Precondition Failed) to a stale token, and 400 to a
// missing or invalid one. resource returns the name of what a request reads or changes.
//
// Requests with the same token may run concurrently. A request with a higher token waits until next
// has returned for all lower ones, so that none of them writes after it. next must therefore not
// block indefinitely.
//
// The handler keeps one token per resource in memory. If the data outlives the process, other
// processes also serve it, or a write can outlast next, as behind a proxy or a timeout, check the
// token where the data is stored: see Table. Authorize requests first: a client that sends a very
// high token locks out all others, and one that invents resources exhausts memory.
func Handler(next http.Handler, resource func(*http.Request) string) http.Handler {
	var sections sync.Map // of *section, by resource
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, err := TokenOf(r.Header)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		found, _ := sections.LoadOrStore(resource(r), new(section))
		s := found.(*section)
		if err := s.enter(token); err != nil {
			http.Error(w, err.Error(), http.StatusPreconditionFailed)
			return
		}
		defer s.leave()
		next.ServeHTTP(w, r)
	})
}

// A section is a resource's critical section. It admits the requests with the highest token.
type section struct {
	inside sync.RWMutex // read-locked by admitted requests; guards seen
	seen   lockapi.Token
}

// enter waits until no request with a lower token is running. On success, call leave.
func (s *section) enter(token lockapi.Token) error {
	for {
		s.inside.RLock()
		if token == s.seen {
			return nil
		}
		err := checkOrder(token, s.seen)
		s.inside.RUnlock()
		if err != nil {
			return err
		}
		s.raise(token)
	}
}

// raise records a token once all running requests have left. A higher one may have arrived in the
// meantime.
func (s *section) raise(token lockapi.Token) {
	s.inside.Lock()
	defer s.inside.Unlock()
	s.seen = max(s.seen, token)
}

func (s *section) leave() { s.inside.RUnlock() }

package web

import (
	"crypto/subtle"
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// headerBridge tells a client that its own bridge has responded, and not a program that has taken
// the port since.
const headerBridge = "Lockd-Bridge"

// NewBridge returns the server of lockd bridge. It serves only session streams, and only to a
// client that presents authToken. Its response to the upgrade has proof.
func NewBridge(svc *service.Service, authToken, proof string) (*Server, error) {
	s, err := New(&host.Host{Service: svc}, Options{})
	if err != nil {
		return nil, err
	}
	s.isBridge = true
	s.http.ConnState = new(strangers).track
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given := access.BearerToken(r.Header.Get("Authorization"))
		//fault:bridge-serves-anyone false
		if subtle.ConstantTimeCompare([]byte(given), []byte(authToken)) != 1 {
			s.fail(w, r, &httpError{http.StatusUnauthorized, "unauthenticated", "a bridge serves only its parent"})
			return
		}
		if r.URL.Path != sessionStreamPath {
			s.fail(w, r, newHTTPError(http.StatusNotFound, "a bridge serves only "+sessionStreamPath))
			return
		}
		w.Header().Set(headerBridge, proof)
		s.handle(w, r)
	})
	return s, nil
}

// strangersMax bounds a bridge's connections that carry no session stream. Its client has one at a
// time, but any local user can dial it, and must not use up the descriptors that the store needs.
const strangersMax = 32

// strangers are the connections that have not been upgraded.
type strangers struct {
	mu  sync.Mutex // guards all
	all []net.Conn // oldest first
}

// track is an http.Server's ConnState. It closes the oldest connection, because refusing new ones
// would shut the client out.
func (s *strangers) track(conn net.Conn, state http.ConnState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == http.StateHijacked || state == http.StateClosed {
		s.all = slices.DeleteFunc(s.all, func(other net.Conn) bool { return other == conn })
	} else if state == http.StateNew {
		s.all = append(s.all, conn)
	}
	if len(s.all) > strangersMax {
		_ = s.all[0].Close()
		s.all = slices.Delete(s.all, 0, 1)
	}
}

// A heldRenewal is a renewal's response that waits for the events before it.
type heldRenewal struct {
	response streamMessage
	after    api.EventID
}

// respondAsBridge queues a response of a backend that is no cluster. mu must be held.
//
// # Safety
//
// Invariant: a response extends the client's local lease only for grants that the store still has.
//
// A store's keys can expire while the bridge is paused. The backend finds that out when it renews
// them, and then responds to the renewal too, because the session continues. A client that counted
// that response before the loss would deliver a grant whose lock has another holder. So a renewal's
// response follows all earlier events. No other result says which those are, so none counts.
func (st *sessionStream) respondAsBridge(k api.Key, r *api.Result, m streamMessage) {
	switch {
	case k.Class != api.ClassRenewal:
		//fault:bridge-counts-any-response skip
		m.At = 0
		st.queue(m)
	//fault:bridge-renews-before-loss false
	case r.Status == api.StatusOK && r.LastEvent() > st.seen:
		st.renewals = append(st.renewals, heldRenewal{m, r.LastEvent()})
	default:
		st.queue(m)
	}
}

// releaseRenewals queues the held responses whose events have been queued. mu must be held.
func (st *sessionStream) releaseRenewals() {
	st.renewals = slices.DeleteFunc(st.renewals, func(held heldRenewal) bool {
		if held.after > st.seen {
			return false
		}
		st.queue(held.response)
		return true
	})
}

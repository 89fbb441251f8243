package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

type sessionRequest struct {
	TTLMillis int64  `json:"ttl_ms"`
	Label     string `json:"label"`
}

// validate returns the TTL, or a human-readable error.
func (q *sessionRequest) validate() (time.Duration, error) {
	ttl, err := milliseconds(q.TTLMillis, time.Duration(api.TTLMax), api.LimitTTL.String())
	switch {
	case err != nil || ttl < time.Duration(api.TTLMin):
		return 0, invalid(api.LimitTTL.String())
	case !api.ValidText(q.Label, api.LabelSizeMax):
		return 0, invalid(api.LimitLabel.String())
	}
	return ttl, nil
}

type sessionResponse struct {
	Session   api.SessionID `json:"session,string"`
	Secret    string        `json:"secret,omitempty"`
	TTLMillis int64         `json:"ttl_ms"`
}

// openSession opens a session, which expires one TTL after its last renewal. An Idempotency-Key
// requires a client-chosen secret. Otherwise, guessing the key would reveal the secret.
func (s *Server) openSession(w http.ResponseWriter, r *http.Request, _ string) error {
	q := sessionRequest{TTLMillis: backend.DefaultTTL.Milliseconds()}
	if err := decode(r, &q); err != nil {
		return err
	}
	ttl, err := q.validate()
	secret, given, secretErr := readSecret(r)
	key, keyErr := idempotencyNonce(r, "session", hex.EncodeToString(secret[:]))
	switch err := cmp.Or(err, secretErr, keyErr); {
	case err != nil:
		return err
	case key != api.Nonce{} && !given:
		return invalid("with " + headerKey + ", choose the secret yourself and send it in " + headerSecret)
	}
	if !given {
		_, _ = rand.Read(secret[:]) // never fails
	}
	result, err := s.service.Do(r.Context(), api.Command{
		Op: api.OpOpen, Nonce: cmp.Or(key, backend.NewNonce()), Secret: access.From(r.Context()).Secret(secret),
		TTL: api.Duration(ttl), Label: cmp.Or(q.Label, "http"),
		Identity: access.From(r.Context()).IdentityOrAddress(),
	})
	if err == nil && result.Status == api.StatusSessionGone { // the session with this key has ended
		return errNoSession
	}
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	a := sessionResponse{Session: result.Session, TTLMillis: ttl.Milliseconds()}
	if !given {
		a.Secret = hex.EncodeToString(secret[:])
	}
	return respond(w, a)
}

// randomSeq returns a unique sequence number for a renewal.
func randomSeq() api.Seq { return api.Seq(backend.NewNonce().Lo>>2 | 1) }

// sessionWithSecret combines a session ID with the secret from the request header.
func sessionWithSecret(r *http.Request, id string) (b agent.Beneficiary, err error) {
	number, valid := parseID(id)
	secret, given, err := readSecret(r)
	switch {
	case !valid:
		return b, invalid("the session ID must be a decimal number")
	case err != nil:
		return b, err
	case !given:
		return b, &httpError{http.StatusUnauthorized, "secret", "the header " + headerSecret +
			" with the session's secret is required"}
	}
	who := access.From(r.Context())
	return agent.Beneficiary{
		Session: api.SessionID(number), Secret: who.Secret(secret), Identity: who.IdentityOrAddress(),
	}, nil
}

// attach checks the secret and renews the session. The error does not distinguish an unknown
// session from a wrong secret.
func (s *Server) attach(ctx context.Context, b agent.Beneficiary, q renewRequest) (<-chan api.Outcome, error) {
	events, err := s.service.Attach(ctx, backend.Attachment{
		Session: b.Session, Renewal: randomSeq(), Secret: b.Secret, Identity: b.Identity,
		Seen: api.EventID(q.Seen), Observed: api.Instant(q.Stamp),
	})
	if errors.Is(err, backend.ErrSessionGone) || errors.Is(err, backend.ErrBadSecret) {
		return nil, errNoSession
	}
	return events, outcome(nil, api.Result{Status: api.StatusOK}, err)
}

// closeSession closes the session, which releases all its locks.
func (s *Server) closeSession(w http.ResponseWriter, r *http.Request, id string) error {
	b, err := sessionWithSecret(r, id)
	if err != nil {
		return err
	}
	if err := decode(r, new(struct{})); err != nil {
		return err
	}
	if _, err := s.attach(r.Context(), b, renewRequest{}); err != nil {
		return err
	}
	// No other HTTP request uses the session's own sequence numbers, so 1 is free.
	result, err := s.service.Do(r.Context(), api.Command{
		Op: api.OpClose, Session: b.Session, Seq: 1, Mark: 1, Identity: b.Identity,
	})
	if err == nil && result.Status == api.StatusSessionGone { // already closed or expired
		result.Status = api.StatusOK
	}
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	return respond(w, struct {
		Session api.SessionID `json:"session,string"`
	}{b.Session})
}

type renewRequest struct {
	Seen       uint64 `json:"seen,string"` // the last event that the client knows of
	Stamp      stamp  `json:"stamp"`       // from the last renewal
	WaitMillis int64  `json:"wait_ms"`     // how long to delay a response that has no events
}

type renewResponse struct {
	Session api.SessionID    `json:"session,string"`
	Seen    uint64           `json:"seen,string"` // to be sent with the next renewal
	Stamp   stamp            `json:"stamp"`       // likewise
	Lost    []lossResponse   `json:"lost"`
	Wanted  []wantedResponse `json:"wanted"`
}

// A lossResponse is a grant that ended without a release by its holder.
type lossResponse struct {
	Grant  api.GrantID `json:"grant,string"`
	Token  api.Token   `json:"token,string"`
	Reason string      `json:"reason"`
}

// A wantedResponse is a grant that was acquired with notify, and has been recalled.
type wantedResponse struct {
	Grant api.GrantID `json:"grant,string"`
	Token api.Token   `json:"token,string"`
}

// renewSession renews a session for a full TTL, and reports the losses and recalls that the client
// has not yet seen. If there are none, it waits for one for up to wait_ms.
func (s *Server) renewSession(w http.ResponseWriter, r *http.Request, id string) error {
	b, err := sessionWithSecret(r, id)
	if err != nil {
		return err
	}
	var q renewRequest
	if err := decode(r, &q); err != nil {
		return err
	}
	wait, err := parseWait(q.WaitMillis)
	if err != nil {
		return err
	}
	allowWait(w, wait)
	ctx, cancel := context.WithTimeout(r.Context(), wait+changeTimeout)
	defer cancel()
	waited := time.NewTimer(wait) // from the arrival: the client's lease counts from then
	defer waited.Stop()
	events, err := s.attach(ctx, b, q)
	if err != nil {
		return err
	}
	result, err := s.service.Do(ctx, api.Command{
		Op: api.OpRenew, Session: b.Session, Seq: randomSeq(), Seen: api.EventID(q.Seen),
		Identity: b.Identity,
	})
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	a := renewResponse{
		Session: b.Session, Seen: min(q.Seen, uint64(result.LastEvent())), Stamp: stamp(result.At),
		Lost: []lossResponse{}, Wanted: []wantedResponse{},
	}
	a.collect(events, result.LastEvent())
	// A client that has too many requests waiting still gets its renewal, but immediately.
	if wait > 0 && a.Seen == uint64(result.LastEvent()) &&
		s.service.Usage.Of(b.Identity).Check(usage.Requests, usage.Ordinary) == nil {
		service.Yield(ctx)
		if open := a.await(events, waited.C, s.stopping.Done()); !open {
			return errNoSession
		}
	}
	return respond(w, a)
}

// collect reads events until last, or until eventsMax or eventTimeout is reached.
func (a *renewResponse) collect(events <-chan api.Outcome, last api.EventID) {
	timeout := time.NewTimer(eventTimeout)
	defer timeout.Stop()
	for a.Seen < uint64(last) && a.size() < eventsMax {
		select {
		case o, open := <-events:
			if !open {
				return
			}
			a.add(&o)
		case <-timeout.C:
			return
		}
	}
}

// await reads events until the response has one, the time is up or the server stops. It reports
// false if the session has ended.
func (a *renewResponse) await(events <-chan api.Outcome, waited <-chan time.Time, stopping <-chan struct{}) bool {
	for a.size() == 0 {
		select {
		case o, open := <-events:
			if o.Kind == api.OutcomeEnded {
				return false
			}
			if !open || o.Event > api.EventID(a.Seen+1) { // the next renewal fills the gap
				return true
			}
			a.add(&o)
		case <-waited:
			return true
		case <-stopping:
			return true
		}
	}
	return true
}

// add adds the next event. It ignores a duplicate, and one after a gap, which the next renewal
// fills.
func (a *renewResponse) add(o *api.Outcome) {
	if o.Event != api.EventID(a.Seen+1) {
		return
	}
	a.Seen++
	switch o.Kind {
	case api.OutcomeLoss:
		a.Lost = append(a.Lost, lossResponse{o.Result.Grant, o.Result.Token, o.Result.Status.String()})
	case api.OutcomeRecall:
		a.Wanted = append(a.Wanted, wantedResponse{o.Result.Grant, o.Result.Token})
	case api.OutcomeEnded, api.OutcomeGranted, api.OutcomeResponse:
		// A renewal reports only losses and recalls.
	}
}

func (a *renewResponse) size() int { return len(a.Lost) + len(a.Wanted) }

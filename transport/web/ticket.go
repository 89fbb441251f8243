package web

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/ticket"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A ticket is in the body of these requests, because proxies log paths.
const (
	detachLock    = "POST /v1/locks/{name}/detach"
	resumeTicket  = "POST /v1/tickets/resume"
	discardTicket = "POST /v1/tickets/discard"
)

type detachRequest struct {
	Session       *string `json:"session"`
	Grant         string  `json:"grant"`
	MaxHoldMillis int64   `json:"max_hold_ms"`
	Ticket        *string `json:"ticket"` // that the grant has resumed
}

type detachResponse struct {
	Ticket        string `json:"ticket"`
	ExpiresMillis int64  `json:"expires_in_ms"`
	KeepsTicket   bool   `json:"keeps_ticket"`
}

func (s *Server) detach(w http.ResponseWriter, r *http.Request, name string) error {
	var q detachRequest
	if err := decode(r, &q); err != nil {
		return err
	}
	to, err := beneficiary(r, q.Session)
	if err != nil {
		return err
	}
	g, err := parseHandle(q.Grant, "grant", &to)
	const must = "max_hold_ms is required: the time for which the lock waits for a worker, at most a year"
	hold, holdErr := milliseconds(q.MaxHoldMillis, time.Duration(api.MaxHoldMax), must)
	switch err := cmp.Or(err, holdErr); {
	case !api.ValidName(name):
		return invalid(api.LimitName.String())
	case err != nil:
		return err
	case hold == 0:
		return invalid(must)
	}
	t := &ticket.Ticket{Specs: []api.LockSpec{{Name: name}}, Key: ticketKey(to, g)}
	if q.Ticket != nil {
		if t, err = presentedTicket(r, detachLock, *q.Ticket); err != nil {
			return err
		}
		if !slices.ContainsFunc(t.Specs, func(spec api.LockSpec) bool { return spec.Name == name }) {
			return invalid("the ticket is not for the lock in the path")
		}
		t = t.Next()
	}
	result, err := s.service.Agent.Detach(r.Context(), to, g, t, hold)
	if err == nil && result.Status == api.StatusModeConflict {
		return &httpError{http.StatusConflict, result.Status.String(), "this grant cannot be detached: acquire it " +
			"without min_hold_ms or, if it was resumed, send its ticket too"}
	}
	if err == nil && result.Status == api.StatusInvalid && q.Ticket != nil {
		return invalid("ticket must be the one that this grant has resumed")
	}
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	if q.Ticket == nil {
		t = ticket.First([]api.LockSpec{result.DetachedSpec()}, t.Key)
	}
	return respond(w, detachResponse{t.Text(), expiresMillis(&result), result.KeepsTicket()})
}

// ticketKey derives a key from the credential of a grant, so that the retry of a detach whose
// response was lost gets the same ticket from any node.
func ticketKey(to agent.Beneficiary, g api.GrantID) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "ticket %d %d %x", g, to.Proof, to.Secret))
	return hex.EncodeToString(sum[:ticket.KeySize])
}

// presentedTicket parses a ticket, and checks that the client may use all of its names.
func presentedTicket(r *http.Request, action, text string) (*ticket.Ticket, error) {
	t, err := ticket.Parse(text)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, spec := range t.Specs {
		names = append(names, spec.Name)
	}
	return t, access.From(r.Context()).Check(action, names...)
}

type resumeRequest struct {
	Ticket        string  `json:"ticket"`
	Session       *string `json:"session"`
	MaxHoldMillis int64   `json:"max_hold_ms"`
}

type resumeResponse struct {
	grantResponse               // describes the first lock
	Locks         []resumedLock `json:"locks"`
}

type resumedLock struct {
	Name    string      `json:"name"`
	Token   api.Token   `json:"token,string"`
	Mode    string      `json:"mode"`
	Permits api.Permits `json:"permits,omitempty"`
}

// resume ignores an Idempotency-Key. Two deliveries of one message could have the same, and would
// both get the grant.
func (s *Server) resume(w http.ResponseWriter, r *http.Request, _ string) error {
	expires := s.service.Expiry(r.Context())
	var q resumeRequest
	if err := decode(r, &q); err != nil {
		return err
	}
	t, err := presentedTicket(r, resumeTicket, q.Ticket)
	to, toErr := beneficiary(r, q.Session)
	hold, holdErr := milliseconds(q.MaxHoldMillis, time.Duration(api.MaxHoldMax), api.LimitMaxHold.String())
	switch err := cmp.Or(err, toErr, holdErr); {
	case err != nil:
		return err
	case to.Session != api.ReservedSession:
	case hold == 0:
		return invalid("max_hold_ms is required without a session, because nothing else would end a crashed worker's grant")
	default:
		to.Proof = max(backend.NewNonce().Lo, 1)
	}
	result, err := s.service.Agent.Acquire(r.Context(),
		agent.Request{For: to, Specs: t.Specs, MaxHold: hold, Resumes: t, Expires: expires})
	result = access.From(r.Context()).Redact(result)
	switch {
	case err == nil && result.Status == api.StatusNotHeld:
		return &httpError{http.StatusGone, "hold_ended", backend.ErrHoldEnded.Error()}
	case err == nil && result.Status == api.StatusBusy:
		busy := &httpError{http.StatusConflict, result.Status.String(), "another worker has resumed the ticket: retry later"}
		return &blockedError{busy, newBlocker(&result)}
	}
	if err := outcome(t.Specs, result, err); err != nil {
		return err
	}
	return respond(w, newResumeResponse(t, to, &result))
}

func newResumeResponse(t *ticket.Ticket, to agent.Beneficiary, r *api.Result) resumeResponse {
	a := resumeResponse{grantResponse: newGrantResponse(t.Specs[0].Name, to, *r)}
	modes := [...]string{api.Exclusive: "exclusive", api.Shared: "shared", api.Counted: "permits"}
	for i, token := range append([]api.Token{r.Token}, r.Rest.All()...) {
		spec := t.Specs[i]
		a.Locks = append(a.Locks, resumedLock{spec.Name, token, modes[spec.Mode], spec.Permits})
	}
	a.Mode, a.Permits = a.Locks[0].Mode, uint32(a.Locks[0].Permits)
	if to.Session != api.ReservedSession {
		a.Within = backend.FormatChain([]api.GrantRef{to.Ref(r.Grant).Narrow()})
	}
	return a
}

// discard succeeds even if the ticket had ended, so that a client can retry it until it does.
func (s *Server) discard(w http.ResponseWriter, r *http.Request, _ string) error {
	var q struct {
		Ticket string `json:"ticket"`
	}
	if err := decode(r, &q); err != nil {
		return err
	}
	t, err := presentedTicket(r, discardTicket, q.Ticket)
	if err != nil {
		return err
	}
	result, err := s.service.Agent.Finish(r.Context(), access.From(r.Context()).IdentityOrAddress(), t)
	if err != nil || result.Status != api.StatusNotHeld {
		if err := outcome(nil, result, err); err != nil {
			return err
		}
	}
	return respond(w, struct{}{})
}

package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/agent"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

type grantResponse struct {
	Name    string         `json:"name"`
	Session *api.SessionID `json:"session,omitempty,string"`
	Grant   string         `json:"grant"` // see formatHandle
	Token   api.Token      `json:"token,string"`
	Mode    string         `json:"mode,omitempty"`
	Permits uint32         `json:"permits,omitempty"`
	// ExpiresMillis is the time until max_hold_ms ends the grant. It counts from the moment of the
	// grant, which is never before the request was sent. It is absent without max_hold_ms.
	ExpiresMillis int64 `json:"expires_in_ms,omitempty"`
	// Within is passed to acquires that are nested in this one. It is absent without a session.
	Within string `json:"within,omitempty"`
}

func newGrantResponse(name string, to agent.Beneficiary, r api.Result) grantResponse {
	a := grantResponse{Name: name, Grant: formatHandle(to, r.Grant), Token: r.Token}
	if to.Session != api.ReservedSession {
		a.Session = &to.Session
	}
	a.ExpiresMillis = expiresMillis(&r)
	return a
}

// expiresMillis returns the time from a result until its max hold ends, or 0 if it has none.
func expiresMillis(r *api.Result) int64 { return int64(max(0, r.Until.Sub(r.At)) / api.Millisecond) }

type grantRequest struct {
	Session       *string `json:"session"`
	Grant         string  `json:"grant"`
	MaxHoldMillis int64   `json:"max_hold_ms"`  // extend only
	Value         *string `json:"value"`        // store only
	Base64        []byte  `json:"value_base64"` // store only
	Ephemeral     bool    `json:"ephemeral"`    // store only
	Failed        bool    `json:"failed"`       // release only
}

// parseGrantRequest parses a release, extend or store request.
func parseGrantRequest(
	r *http.Request, name, verb string,
) (q grantRequest, to agent.Beneficiary, g api.GrantID, err error) {
	if err = decode(r, &q); err == nil {
		to, err = beneficiary(r, q.Session)
	}
	if err != nil {
		return q, to, 0, err
	}
	g, err = parseHandle(q.Grant, "grant", &to)
	switch {
	case !api.ValidName(name):
		err = invalid(api.LimitName.String())
	case err != nil:
	case verb != "extend" && q.MaxHoldMillis != 0:
		err = invalid("max_hold_ms is not allowed: it is for acquire and extend")
	case verb != "store" && (q.Value != nil || q.Base64 != nil):
		err = invalid("value is not allowed: it is for store")
	case verb != "store" && q.Ephemeral:
		err = invalid("ephemeral is not allowed: it is for store")
	case verb != "release" && q.Failed:
		err = invalid("failed is not allowed: it is for release")
	}
	return q, to, g, err
}

func (s *Server) release(w http.ResponseWriter, r *http.Request, name string) error {
	q, to, g, err := parseGrantRequest(r, name, "release")
	if err != nil {
		return err
	}
	who := access.From(r.Context())
	to.Own = to.Session == api.ReservedSession && !who.MayDo(acquireLock, name)
	release := s.service.Agent.Release
	if q.Failed {
		release = s.service.Agent.Park
	}
	result, err := release(r.Context(), to, name, g)
	if to.Own && err == nil && result.Status == api.StatusNotHeld {
		return who.CheckAs(releaseLock, acquireLock, name) // the lock may be another client's
	}
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	return respond(w, newGrantResponse(name, to, result))
}

// extend postpones a grant's deadline. It never shortens the hold.
func (s *Server) extend(w http.ResponseWriter, r *http.Request, name string) error {
	q, to, g, err := parseGrantRequest(r, name, "extend")
	if err != nil {
		return err
	}
	const must = "max_hold_ms is required: the time from now for which the lock may be held"
	hold, err := milliseconds(q.MaxHoldMillis, time.Duration(api.MaxHoldMax), must)
	if err != nil || hold == 0 {
		return invalid(must)
	}
	result, err := s.service.Agent.Extend(r.Context(), to, name, g, hold)
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	return respond(w, newGrantResponse(name, to, result))
}

type acquireRequest struct {
	modeRequest
	Session       *string `json:"session"`
	WaitMillis    int64   `json:"wait_ms"`
	MaxHoldMillis int64   `json:"max_hold_ms"`
	MinHoldMillis int64   `json:"min_hold_ms"`
	MaxWaiters    uint32  `json:"max_waiters"`
	Within        string  `json:"within"`
	Converts      string  `json:"converts"`
	Notify        bool    `json:"notify"`
}

// A modeRequest says how to hold a name.
type modeRequest struct {
	Mode    string `json:"mode"`
	Permits uint32 `json:"permits"`
	Limit   uint32 `json:"limit"`
}

// lockSpec returns the lock that the request asks for, or a human-readable error.
func (q *modeRequest) lockSpec(name string) (api.LockSpec, error) {
	if q.Mode == "" && q.Permits > 0 {
		q.Mode = "permits"
	}
	switch {
	case !api.ValidName(name):
		return api.LockSpec{}, invalid(api.LimitName.String())
	case q.Mode != "permits" && (q.Permits > 0 || q.Limit > 0):
		return api.LockSpec{}, invalid("permits and limit are for semaphores: mode must be permits")
	}
	switch q.Mode {
	case "", "exclusive":
		q.Mode = "exclusive"
		return backend.Exclusive(name), nil
	case "shared":
		return backend.Shared(name), nil
	case "permits":
		if q.Permits < 1 || q.Permits > q.Limit {
			return api.LockSpec{}, invalid(api.LimitPermits.String())
		}
		return backend.Permits(name, int(q.Permits), int(q.Limit)), nil
	}
	return api.LockSpec{}, invalid("mode must be exclusive, shared or permits")
}

// agentRequest converts the request for the agent, or returns a human-readable error.
func (q *acquireRequest) agentRequest(to agent.Beneficiary, name string) (agent.Request, error) {
	want, err := q.lockSpec(name)
	wait, waitErr := parseWait(q.WaitMillis)
	hold, holdErr := milliseconds(q.MaxHoldMillis, time.Duration(api.MaxHoldMax), api.LimitMaxHold.String())
	least, leastErr := milliseconds(q.MinHoldMillis, time.Duration(api.MaxHoldMax), api.LimitMinHold.String())
	converts := api.GrantID(0)
	valid := q.Converts != ""
	convertsErr := error(nil)
	if valid {
		converts, convertsErr = parseHandle(q.Converts, "converts", &to)
	}
	ask := agent.Request{
		For: to, Specs: []api.LockSpec{want}, Wait: wait, MaxHold: hold, MinHold: least, Within: backend.ParseChain(q.Within),
		MaxWaiters: q.MaxWaiters,
		Converts:   converts, Notify: q.Notify,
	}
	switch err := cmp.Or(err, waitErr, holdErr, leastErr, convertsErr); {
	case err != nil:
		return ask, err
	case q.Within != "" && len(ask.Within) == 0: // such as jq's "null": deadlocks would go undetected
		return ask, invalid("within must be a value that an acquire with a session returned; otherwise omit it")
	case valid && (hold > 0 || least > 0 || want.Kind != api.KindLock):
		return ask, invalid("converts only changes the mode to exclusive or shared: omit max_hold_ms, " +
			"min_hold_ms and permits")
	case q.Notify && to.Session == api.ReservedSession:
		return ask, invalid("notify needs a session, whose renewals report that the lock is wanted")
	case q.Notify && valid:
		return ask, invalid("a converted grant keeps the notify of the original: omit it")
	case !valid && hold == 0 && to.Session == api.ReservedSession:
		return ask, invalid("max_hold_ms is required without a session, because nothing else would release the lock")
	case hold > 0 && least > hold:
		return ask, invalid(api.LimitMinHold.String())
	}
	return ask, nil
}

// acquire responds once the lock is granted, or definitely will not be.
func (s *Server) acquire(w http.ResponseWriter, r *http.Request, name string) error {
	expires := s.service.Expiry(r.Context())
	var q acquireRequest
	if err := decode(r, &q); err != nil {
		return err
	}
	to, err := beneficiary(r, q.Session)
	if err == nil && to.Session == api.ReservedSession {
		to.Proof, err = newProof(r, name)
	}
	if err != nil {
		return err
	}
	request, err := q.agentRequest(to, name)
	key, keyErr := idempotencyNonce(r, "acquire", to.Session.String(), name)
	if err := cmp.Or(err, keyErr); err != nil {
		return err
	}
	request.Key, request.Expires = key, expires
	wait := request.Wait
	who := access.From(r.Context())
	if wait > 0 {
		// dispatch admitted the request as a short one.
		if err := s.service.Usage.Of(who.IdentityOrAddress()).Check(usage.Requests, usage.Ordinary); err != nil {
			return err
		}
	} else {
		leave := s.run(&w, &r)
		defer leave()
	}
	allowWait(w, wait)
	ctx, cancel := context.WithTimeout(r.Context(), wait+changeTimeout)
	defer cancel()
	result, err := s.service.Agent.Acquire(ctx, request)
	//fault:http-refusal-is-not-redacted skip
	result = access.From(r.Context()).Redact(result)
	switch {
	case key != api.Nonce{} && err == nil && result.Status == api.StatusInvalid && result.Limit == 0:
		return invalid("the " + headerKey +
			" was used for a request with another mode, permits, max_hold_ms, min_hold_ms or notify: " +
			"retry that request unchanged, or use another key")
	case err == nil && result.Status == api.StatusForced:
		return &httpError{http.StatusConflict, result.Status.String(), "an operator has ended this wait (lockd sessions end)"}
	case err == nil && result.Status == api.StatusNotHeld && key != api.Nonce{}:
		return &httpError{http.StatusConflict, "ended",
			"this " + headerKey + " is used up: its lock was released, expired or was busy, " +
				"or the grant that it converts has ended: use a new key for each acquire"}
	}
	if err := outcome(request.Specs, result, err); err != nil {
		return &blockedError{err, newBlocker(&result)}
	}
	a := newGrantResponse(name, request.For, result)
	a.Mode, a.Permits = q.Mode, q.Permits
	if to.Session != api.ReservedSession {
		own := to.Ref(result.Grant).Narrow()
		a.Within = backend.FormatChain(append(request.Within, own))
	}
	return respond(w, a)
}

// parseWait converts the field wait_ms.
func parseWait(millis int64) (time.Duration, error) {
	return milliseconds(millis, waitMax, "wait_ms must be 0 to "+strconv.FormatInt(waitMax.Milliseconds(), 10))
}

// allowWait sets the connection's deadlines for a change that can wait. It clears the read
// deadline, so that the server notices a disconnect at any point in the wait.
func allowWait(w http.ResponseWriter, wait time.Duration) {
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Time{}) // test recorders do not support deadlines
	_ = c.SetWriteDeadline(time.Now().Add(wait + changeTimeout + writeTimeout))
}

// beneficiary returns the party that the request acts for, with or without a session. A secret
// without a session is an error, because the client expects the lock to end with its session.
func beneficiary(r *http.Request, session *string) (agent.Beneficiary, error) {
	if session == nil && r.Header.Get(headerSecret) != "" {
		return agent.Beneficiary{}, invalid(headerSecret + " needs a session: set the field session, or omit the header")
	}
	if session == nil {
		return agent.Beneficiary{Identity: access.From(r.Context()).IdentityOrAddress()}, nil
	}
	return sessionWithSecret(r, *session)
}

// A client refers to its grant by a handle, which acquire returns in the field grant. With a
// session, the handle is the grant ID, because the session secret proves ownership. Without one,
// the ID is followed by a 20-digit proof that no listing or event reveals.

const proofDigits = 20 // enough for any uint64

func formatHandle(to agent.Beneficiary, g api.GrantID) string {
	if to.Session != api.ReservedSession {
		return g.String()
	}
	return fmt.Sprintf("%s%0*d", g, proofDigits, to.Proof)
}

// parseHandle parses a handle and stores its proof in to. field names the handle in errors.
func parseHandle(text, field string, to *agent.Beneficiary) (api.GrantID, error) {
	number := text
	if to.Session == api.ReservedSession {
		at := len(text) - proofDigits
		if _, known := parseID(text); at < 1 && known {
			return 0, invalid(field + " must be the full handle that acquire returned: without a session, the grant ID from " +
				"lists and events is not enough")
		}
		var err error
		if at > 0 {
			number = text[:at]
			to.Proof, err = strconv.ParseUint(text[at:], 10, 64)
		}
		if err != nil || to.Proof == 0 {
			number = ""
		}
	}
	id, valid := parseID(number)
	if !valid {
		return 0, invalid(field + " must be what acquire returned as grant: a decimal number, as a string")
	}
	return api.GrantID(id), nil
}

// newProof returns the proof for a new grant without a session. It is derived from the
// Idempotency-Key, if there is one, so that a retry gets the same handle from any node.
func newProof(r *http.Request, name string) (uint64, error) {
	n, err := idempotencyNonce(r, "proof", name)
	if err == nil && n == (api.Nonce{}) {
		n = backend.NewNonce()
	}
	return max(n.Lo, 1), err
}

// value returns the value to store. ok is false unless the request has exactly one.
func (q *grantRequest) value() (text string, ok bool) {
	switch {
	case q.Value != nil && q.Base64 == nil:
		return *q.Value, true
	case q.Value == nil && q.Base64 != nil:
		return string(q.Base64), true
	}
	return "", false
}

// store sets a lock's value on behalf of its holder.
func (s *Server) store(w http.ResponseWriter, r *http.Request, name string) error {
	expires := s.service.Expiry(r.Context())
	q, to, g, err := parseGrantRequest(r, name, "store")
	if err != nil {
		return err
	}
	text, ok := q.value()
	switch {
	case !ok:
		return invalid("value (a string) or value_base64 (any bytes) is required; an empty value deletes the stored one")
	case len(text) > api.StoredSizeMax:
		return invalid(api.LimitStored.String())
	}
	if !q.Ephemeral {
		if err := s.service.CheckKept(text, `"ephemeral": true`); err != nil {
			return err
		}
	}
	result, err := s.service.Agent.Store(r.Context(), to, name, g, text, expires)
	if err := outcome(nil, result, err); err != nil {
		return err
	}
	return respond(w, newGrantResponse(name, to, result))
}

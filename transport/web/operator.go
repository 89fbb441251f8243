package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// revoke is the equivalent of lockd revoke --force. Given a token, it ends only that hold,
// because an operator can take minutes to confirm.
func (s *Server) revoke(w http.ResponseWriter, r *http.Request, name string) error {
	var body jsondoc.Revoke
	if err := decode(r, &body); err != nil {
		return err
	}
	session, ok := parseOptionalID(body.Session)
	if !ok {
		return invalid("session must be a session ID")
	}
	token, ok := parseOptionalID(body.Token)
	if !ok {
		return invalid("token must be a fencing token")
	}
	if !api.ValidName(name) {
		return invalid(api.LimitName.String())
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	ended, err := operator.ForceRelease(r.Context(), name, api.SessionID(session), api.Token(token))
	if err != nil {
		return operatorError(err)
	}
	effect := access.ForcedEffect(api.SessionID(session), api.Token(token), ended.Grants)
	access.SetEffect(r.Context(), effect)
	return respond(w, ended)
}

// ask is the equivalent of lockd ask.
func (s *Server) ask(w http.ResponseWriter, r *http.Request, name string) error {
	if err := decode(r, new(struct{})); err != nil {
		return err
	}
	lock, err := s.service.Ask(r.Context(), access.From(r.Context()), name)
	if err != nil {
		return operatorError(err)
	}
	return respond(w, jsondoc.NewAsked(lock))
}

// finalize is the equivalent of lockd upgrade finalize.
func (s *Server) finalize(w http.ResponseWriter, r *http.Request, _ string) error {
	var body jsondoc.Finalize
	if err := decode(r, &body); err != nil {
		return err
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	upgrade, err := operator.Finalize(r.Context(), body.DryRun)
	if err != nil {
		return operatorError(err)
	}
	access.SetEffect(r.Context(), dryRunEffect(body.DryRun))
	return respond(w, upgrade)
}

// dryRunEffect tells a dry run from a change in the audit log.
func dryRunEffect(dryRun bool) string {
	if dryRun {
		return "dry run"
	}
	return ""
}

// recoverFleet is one step of lockd fleet recover.
func (s *Server) recoverFleet(w http.ResponseWriter, r *http.Request, _ string) error {
	var body admin.Recovery
	if err := decode(r, &body); err != nil {
		return err
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	node, ok := operator.(admin.Node)
	if !ok {
		return backend.ErrUnsupported
	}
	plan, err := node.Recover(body)
	if err != nil {
		return operatorError(err)
	}
	effect := fmt.Sprintf("declared dead: %q; lost: %q", body.Dead, body.Lost)
	access.SetEffect(r.Context(), cmp.Or(dryRunEffect(body.DryRun), effect))
	return respond(w, plan)
}

// headerTimeoutMillis replaces the time limit of an operator's action. A client that sets it just
// below its own timeout learns whether the action had an effect.
const headerTimeoutMillis = "Lockd-Timeout-Ms"

// actionTimeout returns the time limit that a request asks for, or else the default.
func actionTimeout(r *http.Request, byDefault time.Duration) (time.Duration, error) {
	text := r.Header.Get(headerTimeoutMillis)
	if text == "" {
		return byDefault, nil
	}
	millis, valid := parseID(text)
	if !valid {
		return 0, invalid(headerTimeoutMillis + " must be a positive number of milliseconds")
	}
	return time.Duration(min(millis, uint64(actionTimeoutMax.Milliseconds()))) * time.Millisecond, nil
}

// untilShutdown returns a context for a long action, which must not delay Shutdown.
func (s *Server) untilShutdown(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.stopping, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// operatorError tells the client whether an action might have taken effect.
func operatorError(err error) error {
	is := func(kinds ...error) bool {
		return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
	}
	switch {
	case is(backend.ErrUnknown): // first: err may also wrap the rejection of a retry
	case is(backend.ErrRefused, backend.ErrConflict, backend.ErrLimit): // even if the deadline has passed too
		return &httpError{http.StatusConflict, codeRefused, err.Error()}
	case is(backend.ErrUnavailable):
		return outcome(nil, api.Result{}, err)
	case err == nil, is(backend.ErrInvalid, backend.ErrUnsupported, backend.ErrForbidden):
		return err
	}
	return newHTTPError(http.StatusGatewayTimeout, "outcome unknown: check the cluster before retrying: "+err.Error())
}

// stepsError is operatorError for an action of several commands. If one was not executed, the
// earlier ones might have been.
func stepsError(err error) error {
	if errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrRefused) {
		err = errors.New(err.Error())
	}
	return operatorError(err)
}

func (s *Server) clientOperator() (admin.ClientOperator, error) {
	operator, err := s.service.Operator()
	if err != nil {
		return nil, err
	}
	if o, ok := operator.(admin.ClientOperator); ok {
		return o, nil
	}
	return nil, backend.ErrUnsupported
}

// clients lists sessions and identities.
func (s *Server) clients(w http.ResponseWriter, r *http.Request, _ string) error {
	p, err := parse(r, "after", "after_identity", "identity", "label", "limit")
	if err != nil {
		return invalid(err.Error())
	}
	after, valid := parseID(p.after)
	if p.after != "" && !valid {
		return invalid("after must be the value of more from the previous page")
	}
	operator, err := s.clientOperator()
	if err != nil {
		return err
	}
	all, err := operator.Clients(r.Context(), admin.ClientQuery{
		ClientFilter: api.ClientFilter{Identity: p.identity, Label: p.label}, After: api.SessionID(after),
		AfterIdentity: p.afterIdentity, Limit: p.limit,
	})
	if err != nil {
		return outcome(nil, api.Result{}, err)
	}
	shown := jsondoc.Clients{
		Sessions: []jsondoc.ClientSession{}, Identities: []jsondoc.ClientIdentity{}, HoldNames: all.HoldNames,
	}
	if all.More != 0 {
		shown.More = strconv.FormatUint(uint64(all.More), 10)
	}
	for i := range all.Sessions {
		c := &all.Sessions[i]
		shown.Sessions = append(shown.Sessions, jsondoc.ClientSession{
			Session: c.ID, Label: c.Label, Identity: c.Identity, AgeMillis: millis(c.Age), ExpiresMillis: max(0, millis(c.Left)),
			Holds: c.Holds, Waits: c.Waits, HoldNames: c.HoldNames, WaitNames: c.WaitNames,
		})
	}
	for _, i := range all.Identities {
		one := jsondoc.ClientIdentity{Identity: i.Name}
		for _, q := range i.Quotas {
			one.Quotas = append(one.Quotas, jsondoc.ClientQuota(q))
		}
		shown.Identities = append(shown.Identities, one)
	}
	return respond(w, shown)
}

func millis(d api.Duration) int64 { return int64(d / api.Millisecond) }

// endSession ends any client's session.
func (s *Server) endSession(w http.ResponseWriter, r *http.Request, id string) error {
	number, valid := parseID(id)
	if !valid {
		return invalid("the session ID must be a decimal number")
	}
	operator, err := s.clientOperator()
	if err != nil {
		return err
	}
	ended, err := operator.EndSession(r.Context(), api.SessionID(number))
	switch {
	case err != nil:
		return operatorError(err)
	case !ended:
		return &httpError{http.StatusNotFound, codeNoSession, "no such session"}
	}
	return respond(w, jsondoc.Ended{Ended: 1})
}

// endIdentity ends an identity's sessions, and everything that it holds without one.
func (s *Server) endIdentity(w http.ResponseWriter, r *http.Request, identity string) error {
	operator, err := s.clientOperator()
	if err != nil {
		return err
	}
	ended, err := operator.EndIdentity(r.Context(), identity)
	if err != nil {
		return operatorError(err)
	}
	access.SetEffect(r.Context(), "sessions, locks, keys and leases ended: "+strconv.Itoa(ended))
	return respond(w, jsondoc.Ended{Ended: ended})
}

package web

import (
	"context"
	"errors"
	"net/http"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/internal/views/jsondoc"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// revoke is the equivalent of lockd revoke --force. Given a token, it ends only that hold,
// because an operator can take minutes to confirm.
func (s *Server) revoke(w http.ResponseWriter, r *http.Request, name string) error {
	var body struct {
		// An empty string is probably an unset variable in a script, and must not mean "all holds".
		Session *string `json:"session"`
		Token   *string `json:"token"`
	}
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

// transfer transfers leadership to another node.
func (s *Server) transfer(w http.ResponseWriter, r *http.Request, _ string) error {
	var body struct {
		Node string `json:"node"`
	}
	if err := decode(r, &body); err != nil {
		return err
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	steps := []string{}
	change := admin.MemberChange{Action: admin.TransferLeadership, ID: body.Node}
	if err := operator.ChangeMembers(r.Context(), change, func(step string) { steps = append(steps, step) }); err != nil {
		return operatorError(err)
	}
	return respond(w, map[string][]string{"steps": steps})
}

// recoverFleet is the equivalent of lockd fleet recover.
func (s *Server) recoverFleet(w http.ResponseWriter, r *http.Request, _ string) error {
	if err := decode(r, new(struct{})); err != nil {
		return err
	}
	operator, err := s.service.Operator()
	if err != nil {
		return err
	}
	node, ok := operator.(interface{ DeclareLost() error })
	if !ok {
		return backend.ErrUnsupported
	}
	before, _ := s.clusterID()
	if err := node.DeclareLost(); err != nil {
		return operatorError(err)
	}
	access.SetEffect(r.Context(), "declared cluster "+before+" lost")
	return respond(w, map[string]string{"lost": before})
}

// operatorError tells the client whether a cluster change might have taken effect.
func operatorError(err error) error {
	switch {
	case errors.Is(err, backend.ErrRefused): // first: nothing changed, even if the deadline has passed too
		return &httpError{http.StatusConflict, "refused", err.Error()}
	case errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrUnknown):
		return outcome(nil, api.Result{}, err)
	case errors.Is(err, backend.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		return newHTTPError(http.StatusGatewayTimeout, "outcome unknown: check the cluster before retrying: "+err.Error())
	}
	return err
}

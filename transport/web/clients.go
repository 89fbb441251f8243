package web

import (
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/access"
)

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

package web

import (
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/serving/access"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Clients is the response to GET /v1/sessions.
type Clients struct {
	Sessions []ClientSession `json:"sessions"`
	// More is the after parameter for the next page, or "" on the last page.
	More       string           `json:"more,omitempty"`
	Identities []ClientIdentity `json:"identities"`
	// HoldNames lists the first locks that the requested identity holds without a session.
	HoldNames []string `json:"hold_names,omitempty"`
}

// A ClientSession describes one session.
type ClientSession struct {
	Session       fsm.SessionID `json:"session,string"`
	Label         string        `json:"label"`
	Identity      string        `json:"identity"` // "" for a node, an operator, or an embedding program
	AgeMillis     int64         `json:"age_ms"`
	ExpiresMillis int64         `json:"expires_in_ms"` // unless renewed
	Holds         uint32        `json:"holds"`
	Waits         uint32        `json:"waits"`
	HoldNames     []string      `json:"hold_names,omitempty"` // truncated
	WaitNames     []string      `json:"wait_names,omitempty"`
}

// A ClientIdentity lists an identity's resource usage.
type ClientIdentity struct {
	Identity string        `json:"identity"`
	Quotas   []ClientQuota `json:"quotas"`
}

// A ClientQuota is an identity's usage of a resource, and its current allowance.
type ClientQuota struct {
	Resource string `json:"resource"`
	Used     int    `json:"used"`
	Allowed  int    `json:"allowed"`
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
	p, err := parse(r, "after", "after_identity", "identity", "client", "limit")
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
		ClientFilter: fsm.ClientFilter{Identity: p.identity, Label: p.client}, After: fsm.SessionID(after),
		AfterIdentity: p.afterIdentity, Limit: p.limit,
	})
	if err != nil {
		return outcome(nil, fsm.Result{}, err)
	}
	shown := Clients{Sessions: []ClientSession{}, Identities: []ClientIdentity{}, HoldNames: all.HoldNames}
	if all.More != 0 {
		shown.More = strconv.FormatUint(uint64(all.More), 10)
	}
	for i := range all.Sessions {
		c := &all.Sessions[i]
		shown.Sessions = append(shown.Sessions, ClientSession{
			Session: c.ID, Label: c.Label, Identity: c.Identity, AgeMillis: millis(c.Age), ExpiresMillis: max(0, millis(c.Left)),
			Holds: c.Holds, Waits: c.Waits, HoldNames: c.HoldNames, WaitNames: c.WaitNames,
		})
	}
	for _, i := range all.Identities {
		one := ClientIdentity{Identity: i.Name}
		for _, q := range i.Quotas {
			one.Quotas = append(one.Quotas, ClientQuota(q))
		}
		shown.Identities = append(shown.Identities, one)
	}
	return respond(w, shown)
}

func millis(d fsm.Duration) int64 { return int64(d / fsm.Millisecond) }

// Ended is the response to a request that ends a session or an identity.
type Ended struct {
	Ended int `json:"ended"`
}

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
	ended, err := operator.EndSession(r.Context(), fsm.SessionID(number))
	switch {
	case err != nil:
		return operatorError(err)
	case !ended:
		return &httpError{http.StatusNotFound, codeNoSession, "no such session"}
	}
	return respond(w, Ended{1})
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
	return respond(w, Ended{ended})
}

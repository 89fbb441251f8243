package web

import (
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
)

// Clients is the document of GET /v1/sessions.
type Clients struct {
	Sessions []ClientSession `json:"sessions"`
	// More is the after of the next page; "" if there is none.
	More       string           `json:"more,omitempty"`
	Identities []ClientIdentity `json:"identities"`
	// HoldNames are names that the identity holds without a session, if the request has one: the first ones.
	HoldNames []string `json:"hold_names,omitempty"`
}

// A ClientSession is one session in a list.
type ClientSession struct {
	Session       fsm.SessionID `json:"session,string"`
	Label         string        `json:"label"`
	Identity      string        `json:"identity"` // "" is a node, an operator, or a program that embeds a node
	AgeMillis     int64         `json:"age_ms"`
	ExpiresMillis int64         `json:"expires_in_ms"` // unless it is renewed
	Holds         uint32        `json:"holds"`
	Waits         uint32        `json:"waits"`
	HoldNames     []string      `json:"hold_names,omitempty"` // the first ones
	WaitNames     []string      `json:"wait_names,omitempty"`
}

// A ClientIdentity is what an identity has.
type ClientIdentity struct {
	Identity string        `json:"identity"`
	Quotas   []ClientQuota `json:"quotas"`
}

// A ClientQuota says how much of a resource an identity has, and how much it may have now.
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
		return invalid("after must be what the last page has as more")
	}
	operator, err := s.clientOperator()
	if err != nil {
		return err
	}
	all, err := operator.Clients(r.Context(), admin.ClientQuery{
		ClientFilter: fsm.ClientFilter{Identity: p.identity, Label: p.client}, After: fsm.SessionID(after), AfterIdentity: p.afterIdentity, Limit: p.limit,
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
	return answer(w, shown)
}

func millis(d fsm.Duration) int64 { return int64(d / fsm.Millisecond) }

// Ended is the document of the paths that end what clients have.
type Ended struct {
	Ended int `json:"ended"`
}

// endSession ends a session of any client.
func (s *Server) endSession(w http.ResponseWriter, r *http.Request, id string) error {
	number, valid := parseID(id)
	if !valid {
		return invalid("the id of a session is a decimal number")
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
		return &refusal{http.StatusNotFound, codeNoSession, "there is no such session"}
	}
	return answer(w, Ended{1})
}

// endIdentity ends all that an identity has.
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
	return answer(w, Ended{ended})
}

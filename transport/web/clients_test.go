package web

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A nodeWithClients has session 7 and the identity a/b.
type nodeWithClients struct {
	operated
	query admin.ClientQuery
}

func (n *nodeWithClients) Clients(_ context.Context, q admin.ClientQuery) (admin.Clients, error) {
	n.query = q
	return admin.Clients{
		Sessions: []api.ClientView{{
			SessionSummary: api.SessionSummary{ID: 7, Label: "ci", Identity: "a/b", Left: api.Second, Holds: 2, Waits: 3},
			Age:            4 * api.Second, HoldNames: []string{"h"}, WaitNames: []string{"w"},
		}},
		Identities: []api.IdentityView{{Name: "a/b", Quotas: []api.Quota{{Resource: "holds", Used: 5, Allowed: 6}}}},
		More:       8, HoldNames: []string{"k"},
	}, n.fails
}

func (n *nodeWithClients) EndSession(_ context.Context, id api.SessionID) (bool, error) {
	return id == 7, n.fails
}

func (n *nodeWithClients) EndIdentity(_ context.Context, identity string) (int, error) {
	return map[string]int{"a/b": 4}[identity], n.fails
}

func TestListAndEndClients(t *testing.T) {
	n := new(nodeWithClients)
	s, err := newServer(n, fixture{})
	require.NoError(t, err)
	w := get(s.Handler(), "/v1/sessions?identity=i&label=c&after=3&after_identity=a&limit=9")
	assert.Equal(t, admin.ClientQuery{
		ClientFilter: api.ClientFilter{Identity: "i", Label: "c"}, After: 3, AfterIdentity: "a", Limit: 9,
	}, n.query)
	assert.Equal(t, `{"sessions":[{"session":"7","label":"ci","identity":"a/b","age_ms":4000,`+
		`"expires_in_ms":1000,"holds":2,"waits":3,"hold_names":["h"],"wait_names":["w"]}],"more":"8",`+
		`"identities":[{"identity":"a/b","quotas":[{"resource":"holds","used":5,"allowed":6}]}],"hold_names":["k"]}`+"\n",
		w.Body.String())

	ts := &testServer{Server: s, t: t}
	assert.Equal(t, document{"ended": 1.0}, ts.expect(200, "", "POST", "/v1/sessions/7/end", ""))
	assert.Equal(t, document{"ended": 4.0}, ts.expect(200, "", "POST", "/v1/identities/a%2Fb/end", ""))
	ts.expect(404, codeNoSession, "POST", "/v1/sessions/8/end", "")
	ts.expect(400, "invalid", "POST", "/v1/sessions/x/end", "")
	ts.expect(400, "invalid", "GET", "/v1/sessions?after=x", "")
	n.fails = backend.ErrUnknown
	ts.expect(504, "unknown", "POST", "/v1/sessions/7/end", "")
	ts.expect(504, "unknown", "POST", "/v1/identities/a/end", "")
}

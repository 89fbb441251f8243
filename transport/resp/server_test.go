package resp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// A policy would replace the password check.
func TestPasswordWithPolicy(t *testing.T) {
	authorizer := accesstest.Open(t,
		"identities: [{name: a, auth-tokens: ["+access.HashAuthToken("a")+"], rules: [{prefix: k, rights: [read]}]}]\n")
	svc, err := service.New(newBackend(t), service.Options{Authorizer: authorizer})
	require.NoError(t, err)
	defer svc.Close(t.Context())
	if _, err := (Protocol{Password: "secret"}).Start(nil, &host.Host{Service: svc}); err == nil {
		t.Error("it serves")
	}
}

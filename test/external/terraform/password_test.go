//go:build linux && external

package terraform

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// lockd and the state server each have a password, and each gets only its own.
func TestPasswordInEachAddress(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	said, err := exec.Command(servers.Program(t), "auth-token", file).Output()
	require.NoError(t, err)
	token, err := os.ReadFile(file)
	require.NoError(t, err)
	const policy = `identities: [{name: ci, auth-tokens: ["%s"], rules: [{prefix: "", rights: [acquire]}]}]` + "\n"
	require.NoError(t, os.WriteFile(file+".yaml", fmt.Appendf(nil, policy, strings.Fields(string(said))[1]), 0o600))
	node := servers.StartLockd(t, 1, "--policy", file+".yaml").Nodes[0].Address
	withBoth(t, func(t *testing.T, p *project) {
		state := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, password, _ := r.BasicAuth()
			assert.Equal(t, "state-password", password)
			p.state.ServeHTTP(w, r)
		}))
		defer state.Close()
		lockWith := func(password string) {
			address := "http://ci:" + password + "@" + node + "/v1/terraform/" + p.program
			p.environment = append(p.environment, "TF_HTTP_LOCK_ADDRESS="+address, "TF_HTTP_UNLOCK_ADDRESS="+address)
		}
		p.environment = append(p.environment, "TF_HTTP_ADDRESS=http://ci:state-password@"+state.Listener.Addr().String())
		lockWith("wrong")
		require.Contains(t, p.run(t, 1, p.program+" plan"), "auth")
		lockWith(strings.TrimSpace(string(token)))
		p.run(t, 0, p.program+" plan")
		p.run(t, 0, p.program+" plan") // the first has unlocked
	})
}

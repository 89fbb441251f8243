//go:build external

package etcdclients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const vaultNodes = "http://10.0.0.1:7600,http://10.0.0.2:7600,http://10.0.0.3:7600"

const vaultConfiguration = `
ha_storage "etcd" {
  address    = "http://10.0.0.1:7600,http://10.0.0.2:7600,http://10.0.0.3:7600"
  ha_enabled = "true"
}
storage "file" { path = %[1]q }
listener "tcp" {
  address         = %[2]q
  cluster_address = %[3]q
  tls_disable     = true
}
api_addr      = "http://%[2]s"
cluster_addr  = "https://%[3]s"
disable_mlock = true
`

// Three Vault servers share a directory, and elect the active one in lockd. They serve a secret
// after lockd's leader is killed, and after the active server is.
func TestVault(t *testing.T) {
	cluster := servers.StartLockd(t, 3)
	v := startVaults(t, cluster)
	first := v.awaitActive(t)
	require.NoError(t, v.call(first, "POST", "sys/mounts/kv", `{"type":"kv"}`, nil))
	require.NoError(t, v.call(first, "POST", "kv/door", `{"code":"1234"}`, nil))

	_, leader := cluster.Roles(t)
	cluster.Crash(t, leader)
	active := v.awaitActive(t)
	t.Logf("the same server is active after lockd's election: %v; locks: %v", active == first, cluster.Held(t))
	v.awaitSecret(t)

	killed := time.Now()
	v.servers[active].Kill()
	delete(v.servers, active)
	v.awaitActive(t)
	t.Logf("another server was active after %v", time.Since(killed))
	v.awaitSecret(t)
}

type vaults struct {
	servers map[string]*servers.Process // by address
	Keys    []string                    `json:"keys"`
	Token   string                      `json:"root_token"`
}

// startVaults starts and unseals three servers.
func startVaults(t *testing.T, cluster *servers.Lockd) *vaults {
	v := &vaults{servers: map[string]*servers.Process{}}
	data, nodes := t.TempDir(), "http://"+strings.Join(cluster.Nodes.Addresses(), ",http://")
	for i, address := range porttest.Addresses(t, 3) {
		file := filepath.Join(t.TempDir(), "vault.hcl")
		forwarding := porttest.Address(t) // by default, Vault takes the next port, which is another server's
		text := strings.Replace(fmt.Sprintf(vaultConfiguration, data, address, forwarding), vaultNodes, nodes, 1)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		server := servers.Launch(t, cached(t, "vault", "bin", "vault"), "server", "-config", file)
		server.Await(t, "Vault listens", func() bool { return v.call(address, "GET", "sys/init", "", nil) == nil })
		if i == 0 {
			require.NoError(t, v.call(address, "PUT", "sys/init", `{"secret_shares":1,"secret_threshold":1}`, v))
		}
		require.NoError(t, v.call(address, "PUT", "sys/unseal", fmt.Sprintf(`{"key":%q}`, v.Keys[0]), nil))
		v.servers[address] = server
	}
	return v
}

// awaitActive returns the address of the only active server.
func (v *vaults) awaitActive(t *testing.T) (active string) {
	kit.WaitFor(t, "an active server", func() bool {
		for address := range v.servers {
			if _, err := launcher.Get(t.Context(), "http://"+address+"/v1/sys/health"); err == nil {
				require.Empty(t, active, "two servers are active")
				active = address
			}
		}
		return active != ""
	})
	return active
}

// awaitSecret reads the secret through every server. A standby finds the active one in lockd.
func (v *vaults) awaitSecret(t *testing.T) {
	for address, server := range v.servers {
		server.Await(t, "the secret", func() bool {
			var secret struct{ Data struct{ Code string } }
			return v.call(address, "GET", "kv/door", "", &secret) == nil && secret.Data.Code == "1234"
		})
	}
}

func (v *vaults) call(address, method, path, body string, result any) error {
	request, err := http.NewRequest(method, "http://"+address+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("X-Vault-Token", v.Token)
	response, err := (&http.Client{Timeout: kit.WaitTimeout}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	if result == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(result)
}

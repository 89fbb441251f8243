//go:build linux

package forgetting

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A way is how a request reaches a place.
type way string

const (
	inGo            way = "Go"
	inPython        way = "Python"
	inJavaScript    way = "JavaScript"
	byCommand       way = "command"
	overHTTP        way = "HTTP"
	overRedis       way = "Redis port"
	overEtcd        way = "etcd port"
	byRestore       way = "restore"
	embedded        way = "embedded"
	embeddedRestore way = "embedded restore"
)

// An attempt makes one request for a name, and returns its refusal.
type attempt func(t *testing.T, s service, name string) error

func (s service) inGo(t *testing.T, o lockapi.Options, do func(*lockapi.Client) error) error {
	if s.replica != nil {
		return do(s.replica.Client())
	}
	client, err := lockapi.Open(t.Context(), s.url, o)
	if err != nil {
		return err
	}
	defer client.Close(context.WithoutCancel(t.Context()))
	return do(client)
}

// goGrant acquires a mutex with Go's client, and passes the grant to use, which can be nil.
func goGrant(
	o lockapi.Options, choose func(*lockapi.Mutex) *lockapi.Mutex, use func(context.Context, *lockapi.Grant) error,
) attempt {
	return func(t *testing.T, s service, name string) error {
		return s.inGo(t, o, func(c *lockapi.Client) error {
			mutex := c.Mutex(name)
			if choose != nil {
				mutex = choose(mutex)
			}
			grant, err := mutex.Acquire(t.Context())
			if err != nil || use == nil {
				return err
			}
			return use(t.Context(), grant)
		})
	}
}

// program runs a command that finds the name in $NAME.
func program(command ...string) attempt {
	return func(t *testing.T, s service, name string) error {
		clients, err := filepath.Abs("../../clients")
		require.NoError(t, err)
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Env = append(os.Environ(), backends.Path(t), "NAME="+name, "LOCKD_BACKEND="+s.url, "LOCKD_CONFIG="+os.DevNull,
			"XDG_STATE_HOME="+t.TempDir(), "PYTHONPATH="+clients+"/python/src", "JS="+clients+"/javascript")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
}

func shell(script string) attempt { return program("sh", "-c", script) }

func python(client, lock, use string) attempt {
	return program("python3", "-c", fmt.Sprintf(
		"import lockd, os\nwith lockd.Client(%s) as c, c.lock(os.environ['NAME'], %s) as grant: %s", client, lock, use))
}

func javascript(client, lock, use string) attempt {
	return program("node", "-e", fmt.Sprintf(`const c = new (require(process.env.JS).Client)(undefined, {%s});
		c.lock(process.env.NAME, {%s}).run(grant => %s).finally(() => c.close())`, client, lock, use))
}

func (s service) request(t *testing.T, method, path, body string) error {
	_, err := s.fetch(t, method, path, body)
	return err
}

func (s service) fetch(t *testing.T, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.address+path, strings.NewReader(body))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}

// send makes an HTTP request, with the name for NAME in its path.
func send(method, path, body string) attempt {
	return func(t *testing.T, s service, name string) error {
		return s.request(t, method, strings.ReplaceAll(path, "NAME", name), body)
	}
}

// underHTTPLock takes a short lock without a session, and sends its grant with more fields.
func underHTTPLock(action, fields string) attempt {
	return func(t *testing.T, s service, name string) error {
		granted, err := s.fetch(t, "POST", "/v1/locks/"+name+"/acquire", `{"max_hold_ms":10000}`)
		require.NoError(t, err)
		body := fmt.Sprintf(`{"grant":%s,%s}`, grantField.FindSubmatch(granted)[1], fields)
		return s.request(t, "POST", "/v1/locks/"+name+"/"+action, body)
	}
}

func redisCommand(command string, arguments ...any) attempt {
	return func(t *testing.T, s service, name string) error {
		client := redis.NewClient(&redis.Options{Addr: s.address})
		defer client.Close()
		return client.Do(t.Context(), append([]any{command, name}, arguments...)...).Err()
	}
}

// backupAfter makes an attempt on a cluster that keeps its state, and returns its backup.
func backupAfter(t *testing.T, try attempt, name string) (file string) {
	cluster := servers.StartLockd(t, 1)
	defer cluster.Nodes.Kill()
	s := service{url: "lockd://" + cluster.Nodes.Endpoints(), address: cluster.Nodes.Endpoints()}
	require.NoError(t, try(t, s, name))
	file = filepath.Join(t.TempDir(), "backup")
	require.NoError(t, shell("lockd snapshot save "+file)(t, s, name))
	return file
}

// restored makes the same request arrive in a backup.
func restored(first attempt) attempt {
	return func(t *testing.T, s service, name string) error {
		file := backupAfter(t, first, name)
		if s.replica == nil {
			return shell("lockd snapshot restore --clients-stopped "+file)(t, s, name)
		}
		backup, err := os.ReadFile(file)
		require.NoError(t, err)
		kit.WaitFor(t, "the replica grants, or awaits a backup after an earlier refusal", func() bool {
			status, _ := s.replica.Admin().Status(t.Context()) // never fails
			return status.AwaitsBackup || s.replica.Health() == nil
		})
		_, err = s.replica.Admin().RestoreSnapshot(t.Context(), bytes.NewReader(backup), admin.Restore{ClientsStopped: true})
		return err
	}
}

//go:build external

package etcd_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// patient clients neither renew nor expire during a test.
var patient = lockapi.Options{TTL: 10 * time.Minute}

func (s *etcdCluster) must(_ any, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

// startWithPassword starts a server whose client is root, and returns the URL of another user.
func startWithPassword(t *testing.T, arguments ...string) (s *etcdCluster, url string) {
	s = launch(t, 1, "http", clientv3.Config{}, append(arguments, "--bcrypt-cost", "4")...)
	ctx := storetest.Context(t)
	s.must(s.client.UserAdd(ctx, "root", "secret"))
	s.must(s.client.UserGrantRole(ctx, "root", "root"))
	s.must(s.client.RoleAdd(ctx, "locks"))
	s.permit(clientv3.PermissionType(clientv3.PermReadWrite))
	s.must(s.client.UserAdd(ctx, "locker", "secret"))
	s.must(s.client.UserGrantRole(ctx, "locker", "locks"))
	s.must(s.client.AuthEnable(ctx))
	s.client = s.connect(clientv3.Config{Username: "root", Password: "secret"})
	return s, "etcd://locker:secret@" + s.members[0].address
}

func (s *etcdCluster) permit(p clientv3.PermissionType) {
	s.must(s.client.RoleGrantPermission(storetest.Context(s.t), "locks", "a", "z", p))
}

// received returns how many requests for a method the first member has received.
func (s *etcdCluster) received(method string) int {
	url := "http://" + s.members[0].address + "/metrics"
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, url, nil)
	require.NoError(s.t, err)
	request.Close = true
	r, err := http.DefaultClient.Do(request)
	require.NoError(s.t, err)
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	require.NoError(s.t, err)
	found := regexp.MustCompile(`grpc_server_started_total\{grpc_method="` + method + `".* (\d+)`).FindSubmatch(text)
	require.NotNil(s.t, found)
	n, err := strconv.Atoi(string(found[1]))
	require.NoError(s.t, err)
	return n
}

// diagnosed returns a client, and a function that waits until its backend knows of a problem.
func diagnosed(t *testing.T, url string) (c *lockapi.Client, await func(pattern string)) {
	b := storetest.Open(t, url)
	c, err := lockapi.New(b, patient)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(t.Context()) })
	return c, func(pattern string) {
		t.Helper()
		kit.WaitFor(t, pattern, func() bool {
			why := b.(backend.Diagnoser).Diagnose()
			return why != nil && regexp.MustCompile(pattern).MatchString(why.Error())
		})
	}
}

// A refused token costs one login, and a watch that is refused with it costs no write.
func TestRefusedToken(t *testing.T) {
	_, key := storetest.Certificate(t)
	for kind, flag := range map[string]string{"simple": "simple", "jwt": "jwt,sign-method=HS256,priv-key=" + key} {
		t.Run(kind, func(t *testing.T) {
			s, url := startWithPassword(t, "--auth-token", flag)
			ctx := storetest.Context(t)
			holder, waiter := storetest.User(t, url, patient), storetest.User(t, url, patient)
			x, y := storetest.Hold(t, holder.Mutex("x")), storetest.Hold(t, holder.Mutex("y"))
			first := storetest.Queue(t, waiter.Mutex("x"))
			kit.WaitFor(t, "both to watch", func() bool { return s.received("Watch") >= 2 })
			s.must(s.client.UserChangePassword(ctx, "locker", "secret")) // ends the user's tokens
			logins, streams := s.received("Authenticate"), s.received("Watch")
			var all sync.WaitGroup
			for range 20 {
				all.Go(func() {
					_, err := waiter.Inspect(ctx, "x")
					assert.NoError(t, err)
				})
			}
			all.Wait()
			second := storetest.Queue(t, waiter.Mutex("y"))
			kit.WaitFor(t, "a new stream", func() bool { return s.received("Watch") > streams })
			assert.LessOrEqual(t, s.received("Authenticate")-logins, 3, "one per client, and one might time out")
			require.NoError(t, y.Release(ctx))
			assert.Less(t, storetest.Granted(t, second).Token, y.Token+10, "five writes, and perhaps retries")
			require.NoError(t, x.Release(ctx))
			storetest.Granted(t, first)
		})
	}
}

// A release that etcd refuses is no success, and takes effect once the cause is removed.
func TestRefusedRelease(t *testing.T) {
	s, url := startWithPassword(t)
	ctx := storetest.Context(t)
	c, await := diagnosed(t, url)
	check := func(cause string, refuse, restore func()) {
		g := storetest.Hold(t, c.Mutex("x"))
		refuse()
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		require.ErrorIs(t, g.Release(short), lockapi.ErrUnknown)
		await(cause)
		require.ErrorContains(t, g.Release(short), cause)
		restore()
		require.NoError(t, g.Release(ctx))
		require.Empty(t, s.keys())
	}
	check("permission denied",
		func() { s.permit(clientv3.PermissionType(clientv3.PermRead)) },
		func() { s.permit(clientv3.PermissionType(clientv3.PermReadWrite)) })
	check("password",
		func() { s.must(s.client.UserChangePassword(ctx, "locker", "other")) },
		func() { s.must(s.client.UserChangePassword(ctx, "locker", "secret")) })
	_, err := c.Mutex("zone").Acquire(ctx)
	require.ErrorContains(t, err, "permission denied")
	require.NotErrorIs(t, err, lockapi.ErrUnknown, "there is no key to delete")
}

// A full etcd releases, but grants nothing until it has space again.
func TestFullStore(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), patient).Mutex("x"))
	c, await := diagnosed(t, s.url())
	brief, cancel := context.WithCancel(ctx)
	defer cancel()
	first := c.Mutex("x").AcquireAsync(brief)
	kit.WaitFor(t, "the first waiter", func() bool { return len(s.keys()) == 2 })
	second := storetest.Queue(t, c.Mutex("x"))
	alarm := func(action pb.AlarmRequest_AlarmAction) {
		request := &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}
		s.must(pb.NewMaintenanceClient(s.client.ActiveConnection()).Alarm(ctx, request))
	}
	alarm(pb.AlarmRequest_ACTIVATE)
	require.NoError(t, held.Release(ctx))
	await("space exceeded")
	cancel()
	_, err := first.Result()
	assert.ErrorContains(t, err, "space exceeded")
	assert.NotErrorIs(t, err, lockapi.ErrNotAcquired)
	alarm(pb.AlarmRequest_DEACTIVATE)
	storetest.Granted(t, second)
}

// A running client picks up a new CA and a new certificate, and until then names the problem.
func TestRenewedCertificates(t *testing.T) {
	cert, key := storetest.Certificate(t)
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	trusted := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	s := launch(t, 1, "https", clientv3.Config{TLS: trusted},
		"--cert-file", cert, "--key-file", key, "--trusted-ca-file", cert, "--client-cert-auth")
	replace := func(file, with string) {
		text, err := os.ReadFile(with)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, text, 0o600))
	}
	ca, _ := storetest.Certificate(t)
	ownCert, ownKey := storetest.Certificate(t)
	c := storetest.User(t, "etcds://"+s.members[0].address+"?ca="+ca+"&cert="+ownCert+"&key="+ownKey, patient)
	await := func(result string) {
		t.Helper()
		kit.WaitFor(t, result, func() bool {
			_, err := c.Mutex("x").Acquire(storetest.Context(t))
			return strings.Contains(fmt.Sprint(err), result)
		})
	}
	await("unknown authority")
	replace(ca, cert)
	await("this side's certificate")
	replace(ownCert, cert)
	replace(ownKey, key)
	await("<nil>")
}

// A client that has worked waits for its permission to return, even if it needs a new session.
func TestRefusedReopening(t *testing.T) {
	s, url := startWithPassword(t)
	c, await := diagnosed(t, url)
	g := storetest.Hold(t, c.Mutex("x"))
	s.permit(clientv3.PermissionType(clientv3.PermRead))
	s.must(s.client.Revoke(storetest.Context(t), clientv3.LeaseID(c.Session())))
	storetest.AwaitLost(t, g)
	revoked := s.received("LeaseRevoke")
	waiting := c.Mutex("y").AcquireAsync(storetest.Context(t))
	await("permission denied")
	kit.WaitFor(t, "retries", func() bool { return s.received("LeaseRevoke") > revoked+2 || isOver(waiting) })
	s.permit(clientv3.PermissionType(clientv3.PermReadWrite))
	storetest.Granted(t, waiting)
}

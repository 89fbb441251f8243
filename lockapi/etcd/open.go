package etcd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/tlsfile"
)

const (
	// redialDelayMax replaces gRPC's two minutes. After its outage, etcd keeps a lease for one more
	// TTL, within which the client must be back.
	redialDelayMax = time.Second
	// dialTimeout is gRPC's default.
	dialTimeout = 20 * time.Second
)

func init() {
	backend.Register("etcd", open)
	backend.Register("etcds", open)
}

// open opens the URLs that the package comment describes. It does not connect yet.
func open(_ context.Context, u *url.URL) (backend.Backend, error) {
	config, prefix, err := configOf(u)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w: %w", backend.ErrInvalid, err)
	}
	redial := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: dialTimeout}
	redial.Backoff.MaxDelay = redialDelayMax
	config.DialOptions = append(config.DialOptions, grpc.WithConnectParams(redial))
	// With a user, New would fetch an auth token and fail if the servers are unreachable. Pretend
	// that auth is disabled until New returns; the first request then fetches the token.
	var opened atomic.Bool
	config.DialOptions = append(config.DialOptions, grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker,
			o ...grpc.CallOption) error {
			if !opened.Load() {
				return rpctypes.ErrGRPCAuthNotEnabled
			}
			return invoke(ctx, method, request, reply, c, append(o, grpc.WaitForReady(false))...) // fail fast, with the cause
		}))
	client, err := clientv3.New(config)
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	opened.Store(true)
	return newBackend(client, prefix), nil
}

func configOf(u *url.URL) (c clientv3.Config, prefix string, err error) {
	query := u.Query()
	take := func(key string) string {
		value := query.Get(key)
		query.Del(key)
		return value
	}
	prefix = take("prefix")
	ca := take("ca")
	cert := take("cert")
	key := take("key")
	scheme := "http://"
	if u.Scheme == "etcds" || ca+cert+key != "" {
		scheme = "https://"
		if c.TLS, err = tlsfile.Read(ca, cert, key); err != nil {
			return c, "", err
		}
	}
	for _, host := range strings.Split(u.Host, ",") {
		if host == "" {
			return c, "", errors.New("the URL must name the servers: etcd://HOST:PORT,HOST:PORT,HOST:PORT")
		}
		if !strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
			host += ":2379"
		}
		c.Endpoints = append(c.Endpoints, scheme+host)
	}
	switch {
	case u.Path != "" && u.Path != "/":
		return c, "", fmt.Errorf("unexpected path; to set a key prefix, use ?prefix=%s", strings.TrimPrefix(u.Path, "/")+"/")
	case len(query) > 0:
		return c, "", fmt.Errorf("unknown parameters: %s; supported: prefix, ca, cert, key", query.Encode())
	}
	if u.User != nil {
		c.Username = u.User.Username()
		c.Password, _ = u.User.Password()
		if c.Username == "" || c.Password == "" { // etcd's client would not authenticate
			return c, "", errors.New("a user needs a password, and a password needs a user: etcd://USER:PASSWORD@HOST:PORT")
		}
	}
	c.Logger = zap.NewNop()
	c.MaxUnaryRetries = uint(len(c.Endpoints)) + 1 // this package retries, and can then report the cause
	// A partitioned server does not close its connections.
	c.DialKeepAliveTime, c.DialKeepAliveTimeout = 10*time.Second, 3*time.Second
	return c, prefix, nil
}

package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/balancer"

	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/internal/grpctls"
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
	balancer.Register(balancerBuilder{})
}

// open opens the URLs that the package comment describes. It does not connect yet.
func open(_ context.Context, u *url.URL) (backend.Backend, error) {
	s, err := parseURL(u)
	var own *certs.Credentials
	if err == nil && s.secure {
		own, err = certs.OpenClient(nil, s.files)
	}
	if err != nil {
		return nil, fmt.Errorf("etcd: %w: %w", backend.ErrInvalid, err)
	}
	client, err := clientv3.New(s.config(own))
	if err != nil {
		if own != nil {
			own.Close()
		}
		return nil, fmt.Errorf("etcd: %w", err)
	}
	if s.account != nil {
		s.account.auth = pb.NewAuthClient(client.ActiveConnection())
	}
	b := newBackend(client, s.prefix)
	b.account, b.credentials = s.account, own
	return b, nil
}

// settings is the content of a URL.
type settings struct {
	endpoints []string
	prefix    string
	secure    bool
	files     certs.Files
	account   *account // nil without a user
}

// config configures etcd's client, which knows neither the user nor the certificates.
func (s *settings) config(own *certs.Credentials) clientv3.Config {
	redial := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: dialTimeout}
	redial.Backoff.MaxDelay = redialDelayMax
	options := []grpc.DialOption{
		grpc.WithConnectParams(redial),
		grpc.WithDisableServiceConfig(), // etcd's selects round robin
		grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy": "` + balancerName + `"}`),
		grpc.WithChainUnaryInterceptor(failFast, balanceUnary), grpc.WithChainStreamInterceptor(balanceStream),
	}
	if s.account != nil {
		options = append(options, grpc.WithChainUnaryInterceptor(s.account.interceptUnary),
			grpc.WithChainStreamInterceptor(s.account.interceptStream))
	}
	if own != nil {
		secured := grpctls.New(own, grpctls.Options{MinVersion: tls.VersionTLS12})
		options = append(options, grpc.WithTransportCredentials(secured))
	}
	return clientv3.Config{
		Endpoints: s.endpoints, DialOptions: options, Logger: zap.NewNop(),
		MaxUnaryRetries: uint(len(s.endpoints)) + 1, // this package retries, and can then report the cause
		// A partitioned server does not close its connections.
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
	}
}

// failFast makes a request fail with the cause, instead of waiting for a connection.
func failFast(
	ctx context.Context, method string, request, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker,
	o ...grpc.CallOption,
) error {
	return invoke(ctx, method, request, reply, c, append(o, grpc.WaitForReady(false))...)
}

func parseURL(u *url.URL) (s settings, err error) {
	query := u.Query()
	take := func(key string) string {
		value := query.Get(key)
		query.Del(key)
		return value
	}
	s.prefix = take("prefix")
	s.files = certs.Files{CA: take("ca"), Cert: take("cert"), Key: take("key")}
	scheme := "http://"
	if s.secure = u.Scheme == "etcds" || s.files.Given(); s.secure {
		scheme = "https://"
	}
	hosts, err := urlquery.Hosts(u)
	if err != nil {
		return s, fmt.Errorf("%w; the form is etcd://HOST:PORT,HOST:PORT, or etcds:// for TLS", err)
	}
	for _, host := range hosts {
		if !strings.Contains(host[strings.LastIndexByte(host, ']')+1:], ":") {
			host += ":2379"
		}
		s.endpoints = append(s.endpoints, scheme+host)
	}
	switch {
	case u.Path != "" && u.Path != "/":
		return s, errors.New("unexpected path; to set a key prefix, use ?prefix=PREFIX/")
	case len(query) > 0:
		names := strings.Join(slices.Sorted(maps.Keys(query)), ", ") // a value could be a password
		return s, fmt.Errorf("unknown parameters: %s; supported: prefix, ca, cert, key", names)
	}
	if u.User != nil {
		s.account = &account{user: u.User.Username()}
		s.account.password, _ = u.User.Password()
		if s.account.user == "" || s.account.password == "" {
			return s, errors.New("a user needs a password, and a password needs a user: etcd://USER:PASSWORD@HOST:PORT")
		}
	}
	return s, nil
}

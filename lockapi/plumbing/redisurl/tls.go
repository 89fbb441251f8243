package redisurl

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/pki"
)

// dialTimeout is go-redis's default, which its URL parsers do not fill in.
const dialTimeout = 5 * time.Second

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialer returns a dialer that uses the certificates that are current at each dial. parsed is what
// go-redis read from the URL. Without TLS it is nil, and so is the result.
func (s *Servers) dialer(parsed *tls.Config, timeout time.Duration) dialFunc {
	if parsed == nil {
		return nil
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		config := s.credentials.Call(host)
		config.MinVersion = tls.VersionTLS12 // some hosted servers have nothing newer
		config.InsecureSkipVerify = parsed.InsecureSkipVerify
		dial := redis.NewDialer(&redis.Options{TLSConfig: config, DialTimeout: cmp.Or(timeout, dialTimeout)})
		return dial(ctx, network, address)
	}
}

// Explain returns an error that wraps a *pki.Problem if err, from one of the clients, is a known
// TLS misconfiguration. It returns other errors, and nil, unchanged.
func (s *Servers) Explain(err error) error {
	err = s.credentials.Explain(err)
	if stale := s.credentials.Failure(); stale != nil && errors.As(err, new(*pki.Problem)) {
		return fmt.Errorf("%w (the changed certificate files cannot be loaded: %w)", err, stale)
	}
	return err
}

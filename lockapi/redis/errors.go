package redis

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
)

// backoffMin and backoffMax bound the delay after a failed request. A name stays blocked for that
// long after the server has recovered.
const backoffMin, backoffMax = 100 * time.Millisecond, time.Second

// backoff returns the delay after failure n, counted from 0.
func backoff(n int) time.Duration { return wait.Backoff(n, backoffMin, backoffMax) }

// failure returns the error for a command that did not reach the state machine.
func (b *Backend) failure(err error) error {
	switch {
	case errors.Is(err, backend.ErrClosed) || b.ctx.Err() != nil:
		return fmt.Errorf("redis: %w", backend.ErrClosed)
	case errors.Is(err, backend.ErrUnavailable):
		return err
	case errors.Is(err, redischeck.ErrRefused):
		return fmt.Errorf("redis: %w: %w", backend.ErrUnsupported, err)
	case strings.Contains(err.Error(), phrase.IsNode): // see identity
		return fmt.Errorf("redis: %w: the server is a lockd node, not Redis; use a lockd:// URL", backend.ErrInvalid)
	}
	if wrong, is := errors.AsType[*mistake](err); is {
		return fmt.Errorf("redis: %w: %w", wrong.kind, err)
	}
	err = b.explain(err)
	if isAccessError(err) || isTLSError(err) {
		return fmt.Errorf("redis: %w", err)
	}
	return fmt.Errorf("redis: %w: %w", backend.ErrUnavailable, err)
}

var (
	workList   = trouble.Work{Kind: "list"}
	workVerify = trouble.Work{Kind: "verify"}
	workRead   = trouble.Work{Kind: "read"}
	workRenew  = trouble.Work{Kind: "renew", Vital: true} // a stale session is granted nothing
)

func workAcquire(name string) trouble.Work { return trouble.Work{Kind: "acquire", Awaited: name} }
func workForeign(name string) trouble.Work { return trouble.Work{Kind: "wait", Blocked: name} }
func workRelease(name string) trouble.Work { return trouble.Work{Kind: "release", Awaited: name} }

// note records the outcome of a request, for the errors that end waits and leases.
func (b *Backend) note(w trouble.Work, err error) {
	if err != nil {
		err = b.explain(err)
	}
	b.trouble.Note(w, err)
}

// Diagnose implements backend.Diagnoser. It returns Redis's last response to work that keeps
// failing.
func (b *Backend) Diagnose() error { return b.trouble.Diagnose() }

// Stalled returns why a lock cannot be passed to its waiters in this process, or nil.
func (b *Backend) Stalled(name string) error { return b.trouble.Stalled(name) }

// ReportOutages implements backend.Diagnoser.
func (b *Backend) ReportOutages(l *slog.Logger) (stop func()) { return b.trouble.ReportOutages(l) }

// explain adds the remedy to a request's error, if one is known.
func (b *Backend) explain(err error) error {
	err = b.servers.Explain(err)
	var advice string
	switch {
	case isAccessError(err):
		advice = "check the credentials in the URL and the user's permissions"
	case isTLSError(err):
		advice = "check ca, cert and key in the URL"
	case redis.HasErrorPrefix(err, "OOM"):
		advice = "free memory in Redis, or raise maxmemory"
	case redis.HasErrorPrefix(err, "READONLY"):
		advice = "unless a failover is in progress, use the master's address, or mode=sentinel"
	case redis.HasErrorPrefix(err, "TRYAGAIN"):
		advice = "finish moving the slot"
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		advice = "the server closed the connection: if that persists, read its log, and check the URL's scheme " +
			"and certificate"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}

func isAccessError(err error) bool {
	return redis.HasErrorPrefix(err, "WRONGPASS") || redis.HasErrorPrefix(err, "NOAUTH") || isDenial(err)
}

func isTLSError(err error) bool {
	alert, is := errors.AsType[*net.OpError](err)
	return is && alert.Op == "remote error" || errors.As(err, new(*pki.Problem)) ||
		errors.As(err, new(*tls.CertificateVerificationError))
}

package backend

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/internal/urlquery"
)

// An Opener opens the backend that a URL describes.
type Opener func(ctx context.Context, u *url.URL) (Backend, error)

// schemes are the registered backends.
var schemes struct { //nolint:gochecknoglobals // importing a backend registers it, as in database/sql
	mu      sync.Mutex // guards openers
	openers map[string]Opener
}

// Register makes a backend available to Open under a URL scheme. Call it from an init function. It
// panics if the scheme is already registered.
func Register(scheme string, open Opener) {
	schemes.mu.Lock()
	defer schemes.mu.Unlock()
	if _, taken := schemes.openers[scheme]; taken || scheme == "" || open == nil {
		panic(fmt.Sprintf("lockapi: Register(%q) was called twice, or without a scheme or an opener", scheme))
	}
	if schemes.openers == nil {
		schemes.openers = make(map[string]Opener)
	}
	schemes.openers[scheme] = open
}

// Open returns the backend that rawURL names, for tools that need more than a lockapi.Client
// offers. Its errors are those of lockapi.Open. Close the backend after the clients that use it.
func Open(ctx context.Context, rawURL string) (Backend, error) {
	if rawURL == "" {
		return openConfigured(ctx)
	}
	u, err := parseURL(rawURL)
	if err == nil {
		err = urlquery.Check(u)
	}
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: %w", ErrInvalid, err)
	}
	open, err := opener(u.Scheme)
	if err != nil {
		return nil, err
	}
	b, err := open(ctx, u)
	if err != nil {
		return nil, fmt.Errorf("lockapi: open %s: %w", urlquery.Brief(rawURL), err)
	}
	return b, nil
}

// openConfigured opens the service that the client configuration selects. Package remote reads that
// when its Opener gets an empty URL.
func openConfigured(ctx context.Context) (Backend, error) {
	open, err := opener("lockd")
	if err != nil {
		return nil, fmt.Errorf("lockapi: open: %w: the URL is empty; to use the client configuration, import _ %q",
			ErrInvalid, packageRoot+packages["lockd"])
	}
	return open(ctx, new(url.URL))
}

func opener(scheme string) (Opener, error) {
	schemes.mu.Lock()
	defer schemes.mu.Unlock()
	if open := schemes.openers[scheme]; open != nil {
		return open, nil
	}
	known := slices.Sorted(maps.Keys(schemes.openers))
	for i, scheme := range known {
		known[i] = scheme + "://"
	}
	if scheme == "" {
		return nil, fmt.Errorf("lockapi: open: %w: a URL begins with a scheme: %s", ErrInvalid, strings.Join(known, ", "))
	}
	hint := ""
	if name := packages[scheme]; name != "" {
		hint = fmt.Sprintf("; import _ %q", packageRoot+name)
	} else if scheme == "http" || scheme == "https" || scheme == "grpc" {
		hint = "; a node's URL is lockd://HOST:PORT, with ?ca=FILE for TLS"
	}
	if len(known) == 0 {
		known = []string{"none"}
	}
	return nil, fmt.Errorf("lockapi: open: %w: no backend for %s://, only for: %s%s",
		ErrUnsupported, scheme, strings.Join(known, ", "), hint)
}

// packageRoot is the import path below which the backends are.
const packageRoot = "github.com/lockd-io/lockd/lockapi/"

// packages maps this module's schemes to the packages that register them.
var packages = map[string]string{
	"local": "local", "lockd": "remote", "mem": "mem", "redis": "redis", "rediss": "redis", "etcd": "etcd",
	"etcds": "etcd",
}

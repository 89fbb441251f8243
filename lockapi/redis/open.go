package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/tlsfile"
)

func init() {
	backend.Register("redis", open)
	backend.Register("rediss", open)
}

// open opens the URLs that the package comment describes. It does not connect yet.
func open(_ context.Context, u *url.URL) (backend.Backend, error) {
	m, err := newMasters(*u)
	if err != nil {
		return nil, fmt.Errorf("redis: %w: %w", backend.ErrInvalid, err)
	}
	return newBackend(m), nil
}

// newMasters creates one client per Redlock server, or a single client in the other modes.
func newMasters(u url.URL) (masters, error) {
	if err := checkEffective(&u); err != nil {
		return nil, err
	}
	query, hosts := u.Query(), strings.Split(u.Host, ",")
	prefix, mode := take(query, "prefix"), take(query, "mode")
	security, err := tlsfile.Read(take(query, "ca"), take(query, "cert"), take(query, "key"))
	if err != nil {
		return nil, err
	}
	if strings.Contains(prefix, "{") && tagOf(prefix) == "" {
		return nil, errors.New("prefix: contains a brace but no {TAG}")
	}
	for key, values := range query {
		for _, value := range values {
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && n > math.MaxInt32 { // go-redis panics
				return nil, fmt.Errorf("%s=%s: must be at most %d", key, value, math.MaxInt32)
			}
		}
	}
	query.Set("context_timeout_enabled", "true")
	if !query.Has("dialer_retries") {
		query.Set("dialer_retries", "1") // this package retries, and can then report the cause
	}
	var m masters
	if mode != "redlock" {
		client, err := connect(u, mode, hosts, query, security)
		if err != nil {
			return nil, err
		}
		return append(m, newServer(client, prefix, u.Host, mode == "cluster" && tagOf(prefix) == "")), nil
	}
	slices.Sort(hosts)
	if len(hosts) < 3 || len(slices.Compact(slices.Clone(hosts))) < len(hosts) {
		return nil, errors.New("mode=redlock needs three or more independent servers: " +
			"redis://HOST:PORT,HOST:PORT,HOST:PORT?mode=redlock")
	}
	for _, host := range hosts {
		client, err := connect(u, "", []string{host}, query, security)
		if err != nil {
			return nil, err // the earlier clients have not connected yet
		}
		m = append(m, newServer(client, prefix, host, false))
	}
	return m, nil
}

// checkEffective rejects the parts of a URL that this package overrides or go-redis does not use.
func checkEffective(u *url.URL) error {
	query := u.Query()
	wrong := []error{
		urlquery.Forbid(query, "replicas might lack the latest locks, so remove it",
			"read_only", "replica_only", "route_by_latency", "route_randomly", "use_disconnected_replicas"),
		urlquery.Forbid(query, "write redis://USER:PASSWORD@HOST:PORT,HOST:PORT", "addr", "username", "password"),
		urlquery.Forbid(query, "it is always on, so remove it", "context_timeout_enabled"),
	}
	if u.Scheme != "rediss" {
		wrong = append(wrong, urlquery.Forbid(query, "use rediss:// for TLS", "ca", "cert", "key", "skip_verify"))
	}
	if u.Opaque != "" {
		wrong = append(wrong, errors.New("the URL must begin with redis:// or rediss://"))
	}
	switch database := strings.Trim(u.Path, "/"); {
	case database != "" && query.Has("db"):
		wrong = append(wrong, errors.New("both the path and db= select a database: remove one"))
	case database != "" && database != "0" && query.Get("mode") == "cluster":
		wrong = append(wrong, errors.New("a Redis Cluster has only database 0: use prefix= to separate locks"))
	}
	return errors.Join(wrong...)
}

// take removes and returns a query parameter that go-redis does not know.
func take(query url.Values, key string) string {
	value := query.Get(key)
	query.Del(key)
	return value
}

// identity identifies this package to the server. A lockd node rejects it, because locks built on
// the node's keys would not properly exclude its other clients.
const identity = "lockapi/redis"

// connect creates a single-server, Sentinel or Cluster client. go-redis parses the rest of the URL.
func connect(
	u url.URL, mode string, hosts []string, query url.Values, security *tls.Config,
) (redis.UniversalClient, error) {
	// Only some cloud services support maintenance notifications.
	quiet := &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	u.Host = hosts[0]
	if mode != "" {
		query["addr"] = hosts[1:]
	}
	switch mode {
	case "":
		if len(hosts) > 1 {
			return nil, errors.New("several servers need mode=redlock, mode=sentinel or mode=cluster")
		}
		u.RawQuery = query.Encode()
		o, err := redis.ParseURL(u.String())
		if err != nil {
			return nil, err
		}
		o.MaintNotificationsConfig, o.IdentitySuffix = quiet, identity
		secure(o.TLSConfig, security)
		return redis.NewClient(o), nil
	case "cluster":
		u.RawQuery = query.Encode()
		o, err := redis.ParseClusterURL(u.String())
		if err != nil {
			return nil, err
		}
		o.MaintNotificationsConfig, o.IdentitySuffix = quiet, identity
		secure(o.TLSConfig, security)
		return redis.NewClusterClient(o), nil
	case "sentinel":
		// go-redis would use the URL's credentials for the sentinels.
		password, _ := u.User.Password()
		query.Set("username", u.User.Username())
		query.Set("password", password)
		u.User = url.UserPassword(take(query, "sentinel_username"), take(query, "sentinel_password"))
		u.RawQuery = query.Encode()
		o, err := redis.ParseFailoverURL(u.String())
		if err != nil {
			return nil, err
		}
		if o.MasterName == "" {
			return nil, errors.New("mode=sentinel needs master_name=NAME, as configured in the sentinels")
		}
		o.IdentitySuffix = identity
		secure(o.TLSConfig, security)
		return redis.NewFailoverClient(o), nil
	}
	return nil, fmt.Errorf("mode=%s: must be redlock, sentinel or cluster", mode)
}

// secure copies the certificates from security to c, which is nil without TLS.
func secure(c, security *tls.Config) {
	if c != nil {
		c.RootCAs, c.Certificates = security.RootCAs, security.Certificates
		c.ServerName = "" // set per connection: there can be several servers
	}
}

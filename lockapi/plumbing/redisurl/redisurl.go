// Package redisurl creates go-redis clients from a URL, for the Redis backend and the mirror.
// Package lockapi/redis describes the URLs.
package redisurl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// A Mode is the value of a URL's mode parameter.
type Mode string

// The modes.
const (
	Single   Mode = ""
	Sentinel Mode = "sentinel"
	Cluster  Mode = "cluster"
	Redlock  Mode = "redlock"
)

// Options are the settings that a URL does not contain.
type Options struct {
	Logger   *slog.Logger // reports reloaded certificate files; nil logs nothing
	Identity string       // added to the library name that the server sees; may be empty
	// OnConnect, if set, runs on each new connection to a Redis process, but not to a sentinel,
	// before any other command. address is the Options().Addr of that process's client.
	OnConnect func(ctx context.Context, address string, connection redis.Cmdable) error
}

// A Server is a Redis server, the master that sentinels name, or a Redis Cluster.
type Server struct {
	Address string                // the hosts, without credentials
	Client  redis.UniversalClient // a *redis.ClusterClient in mode Cluster, otherwise a *redis.Client
}

// Servers are the servers of one URL.
type Servers struct {
	Mode Mode
	All  []Server // one, except in mode Redlock, where they are sorted by address

	identity    string
	onConnect   func(context.Context, string, redis.Cmdable) error
	credentials *certs.Credentials // nil without TLS
}

// Open creates the clients for u, which is from urlquery.Parse, without connecting. They obey their
// contexts' deadlines. The caller must first remove its own parameters from u, and can add those of
// go-redis. It must close the result.
func Open(u *url.URL, o Options) (*Servers, error) {
	hosts, err := urlquery.Hosts(u)
	if u.Scheme == "unix" || u.Opaque != "" { // these have no hosts
		hosts, err = []string{u.Host}, nil
	}
	if err = cmp.Or(err, checkEffective(u)); err != nil {
		return nil, err
	}
	query := u.Query()
	s := &Servers{Mode: Mode(take(query, "mode")), identity: o.Identity, onConnect: o.OnConnect}
	groups, err := groupHosts(s.Mode, hosts)
	if err != nil {
		return nil, err
	}
	if u.Scheme == "rediss" {
		files := certs.Files{CA: take(query, "ca"), Cert: take(query, "cert"), Key: take(query, "key")}
		if s.credentials, err = certs.OpenClient(o.Logger, files); err != nil {
			return nil, err
		}
	}
	query.Set("context_timeout_enabled", "true")
	if !query.Has("dialer_retries") {
		query.Set("dialer_retries", "1") // the caller retries, and can then report the cause
	}
	for _, hosts := range groups {
		client, err := s.connect(*u, hosts, query)
		if err != nil {
			return nil, errors.Join(withoutValue(err), s.Close())
		}
		s.All = append(s.All, Server{Address: strings.Join(hosts, ","), Client: client})
	}
	return s, nil
}

// Close closes the clients, and stops watching the certificate files.
func (s *Servers) Close() (err error) {
	for _, server := range s.All {
		err = errors.Join(err, server.Client.Close())
	}
	if s.credentials != nil {
		s.credentials.Close()
	}
	return err
}

// groupHosts returns the hosts of each client.
func groupHosts(mode Mode, hosts []string) ([][]string, error) {
	if mode != Redlock {
		return [][]string{hosts}, nil
	}
	slices.Sort(hosts)
	if len(hosts) < 3 || len(slices.Compact(slices.Clone(hosts))) < len(hosts) {
		return nil, errors.New("mode=redlock needs three or more independent servers: " +
			"redis://HOST:PORT,HOST:PORT,HOST:PORT?mode=redlock")
	}
	return slices.Collect(slices.Chunk(hosts, 1)), nil
}

// checkEffective rejects the parts of a URL that this package overrides or go-redis does not use.
func checkEffective(u *url.URL) error {
	query := u.Query()
	wrong := []error{
		urlquery.Check(u),
		urlquery.Forbid(query, "replicas might lack the latest locks, so remove it",
			"read_only", "replica_only", "route_by_latency", "route_randomly", "use_disconnected_replicas"),
		urlquery.Forbid(query, "write redis://USER:PASSWORD@HOST:PORT,HOST:PORT", "addr", "username", "password"),
		urlquery.Forbid(query, "it is always on, so remove it", "context_timeout_enabled"),
	}
	if u.Scheme != "rediss" {
		wrong = append(wrong, urlquery.Forbid(query, "use rediss:// for TLS", "ca", "cert", "key", "skip_verify"))
	}
	if Mode(query.Get("mode")) == Sentinel { // its dials would race with newFailoverClient
		wrong = append(wrong, urlquery.Forbid(query, "mode=sentinel connects on demand, so remove it", "min_idle_conns"))
	}
	if u.Opaque != "" {
		wrong = append(wrong, errors.New("the URL must begin with redis:// or rediss://"))
	}
	switch database := strings.Trim(u.Path, "/"); {
	case u.Scheme == "unix": // the path is a socket
	case strings.Trim(database, "0123456789") != "":
		wrong = append(wrong, errors.New("invalid database number: the path must be like /0; for a key prefix, use ?prefix="))
	case database != "" && query.Has("db"):
		wrong = append(wrong, errors.New("both the path and db= select a database: remove one"))
	case database != "" && database != "0" && query.Get("mode") == "cluster":
		wrong = append(wrong, errors.New("a Redis Cluster has only database 0: use prefix= to separate locks"))
	}
	for key, values := range query {
		for _, value := range values {
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && n > math.MaxInt32 { // go-redis panics
				wrong = append(wrong, fmt.Errorf("%s=%s: must be at most %d", key, value, math.MaxInt32))
			}
		}
	}
	return errors.Join(wrong...)
}

// withoutValue drops the value that go-redis quotes after "redis: invalid NAME KIND". With a wrong
// separator, that value includes the later parameters, such as a password.
func withoutValue(err error) error {
	if problem, is := strings.CutPrefix(err.Error(), "redis: invalid "); is {
		problem, _, _ = strings.Cut(problem, ": ")
		return errors.New("invalid " + problem)
	}
	return err
}

// take removes and returns a query parameter that go-redis does not know.
func take(query url.Values, key string) string {
	value := query.Get(key)
	query.Del(key)
	return value
}

// newClient returns the client of one Redis process.
func (s *Servers) newClient(o *redis.Options) *redis.Client {
	if s.onConnect != nil {
		o.OnConnect = func(ctx context.Context, c *redis.Conn) error { return s.onConnect(ctx, o.Addr, c) }
	}
	return redis.NewClient(o)
}

// connect creates a single-server, Sentinel or Cluster client. go-redis parses the rest of the URL.
func (s *Servers) connect(u url.URL, hosts []string, query url.Values) (redis.UniversalClient, error) {
	// Only some cloud services support maintenance notifications.
	quiet := &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	u.Host = hosts[0]
	if len(hosts) > 1 {
		query["addr"] = hosts[1:]
	}
	switch s.Mode {
	case Single, Redlock:
		if len(hosts) > 1 {
			return nil, errors.New("several servers need mode=redlock, mode=sentinel or mode=cluster")
		}
		u.RawQuery = query.Encode()
		o, err := redis.ParseURL(u.String())
		if err != nil {
			return nil, err
		}
		o.MaintNotificationsConfig, o.IdentitySuffix = quiet, s.identity
		o.Dialer = s.dialer(o.TLSConfig, o.DialTimeout)
		return s.newClient(o), nil
	case Cluster:
		u.RawQuery = query.Encode()
		o, err := redis.ParseClusterURL(u.String())
		if err != nil {
			return nil, err
		}
		o.MaintNotificationsConfig, o.IdentitySuffix = quiet, s.identity
		o.Dialer = s.dialer(o.TLSConfig, o.DialTimeout)
		o.NewClient = s.newClient
		return redis.NewClusterClient(o), nil
	case Sentinel:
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
		o.IdentitySuffix = s.identity
		o.Dialer = s.dialer(o.TLSConfig, o.DialTimeout)
		return s.newFailoverClient(o), nil
	}
	return nil, errors.New("mode must be redlock, sentinel or cluster")
}

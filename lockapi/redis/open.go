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

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/tlsfile"
)

func init() {
	backend.Register("redis", open)
	backend.Register("rediss", open)
}

// open opens the URLs that the package comment describes. It does not connect yet.
func open(_ context.Context, u *url.URL) (backend.Backend, error) {
	m, err := mastersOf(*u)
	if err != nil {
		return nil, fmt.Errorf("redis: %w: %w", backend.ErrInvalid, err)
	}
	return newBackend(m), nil
}

// mastersOf makes a client for each server of a Redlock, or one for all else.
func mastersOf(u url.URL) (masters, error) {
	query, hosts := u.Query(), strings.Split(u.Host, ",")
	prefix, mode := take(query, "prefix"), take(query, "mode")
	security, err := tlsfile.Read(take(query, "ca"), take(query, "cert"), take(query, "key"))
	if err != nil {
		return nil, err
	}
	if strings.Contains(prefix, "{") && tagOf(prefix) == "" {
		return nil, errors.New("prefix: has a brace, but no {TAG}")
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
		query.Set("dialer_retries", "1") // this package tries again itself, and can then say what is wrong
	}
	var m masters
	if mode != "redlock" {
		client, err := connect(u, mode, hosts, query, security)
		if err != nil {
			return nil, err
		}
		return append(m, newServer(client, prefix, u.Host, mode == "cluster" && tagOf(prefix) == "")), nil
	}
	if slices.Sort(hosts); len(hosts) < 3 || len(slices.Compact(slices.Clone(hosts))) < len(hosts) {
		return nil, errors.New("mode=redlock needs three or more servers that are independent of each other: redis://HOST:PORT,HOST:PORT,HOST:PORT?mode=redlock")
	}
	for _, host := range hosts {
		client, err := connect(u, "", []string{host}, query, security)
		if err != nil {
			return nil, err // the clients before it have no connections yet
		}
		m = append(m, newServer(client, prefix, host, false))
	}
	return m, nil
}

// take takes a parameter that is not one of go-redis out of a query.
func take(query url.Values, key string) string {
	value := query.Get(key)
	query.Del(key)
	return value
}

// identity is what a server is told of this package. A node of lockd refuses it: locks made of a node's keys would not exclude the node's other clients as
// they should.
const identity = "lockapi/redis"

// connect makes a client of one server, of those that sentinels watch, or of a cluster. It has go-redis read the rest of the URL.
func connect(u url.URL, mode string, hosts []string, query url.Values, security *tls.Config) (redis.UniversalClient, error) {
	// The server need not be one of a cloud that announces its maintenance.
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
		o.ReadOnly, o.RouteByLatency, o.RouteRandomly = false, false, false // replicas do not know the latest locks
		secure(o.TLSConfig, security)
		return redis.NewClusterClient(o), nil
	case "sentinel":
		// go-redis takes the user of such a URL for that of the sentinels.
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
			return nil, errors.New("mode=sentinel needs master_name=NAME, as the sentinels know it")
		}
		o.RouteByLatency, o.RouteRandomly, o.ReplicaOnly, o.IdentitySuffix = false, false, false, identity
		secure(o.TLSConfig, security)
		return redis.NewFailoverClient(o), nil
	}
	return nil, fmt.Errorf("mode=%s: must be redlock, sentinel or cluster", mode)
}

// secure gives c, which is nil without TLS, the certificates of another one.
func secure(c, security *tls.Config) {
	if c != nil {
		c.RootCAs, c.Certificates = security.RootCAs, security.Certificates
		c.ServerName = "" // that of each connection: there can be several servers
	}
}

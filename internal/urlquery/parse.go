package urlquery

import (
	"errors"
	"net/url"
	"strings"
)

var (
	errDelimiter = errors.New("it has an @ after its hosts: in a password, write / as %2F, ? as %3F and # as %23; " +
		"in a parameter, write @ as %40")
	errSyntax = errors.New("invalid URL: check its hosts and ports, and percent-encode special characters")
)

// Parse is url.Parse for URLs with several hosts: HOST:PORT,HOST:PORT. It parses each host
// separately, because url.Parse accepts IPv6 brackets only around a single host. The result's Host
// is the whole list. An error quotes no part of the URL, which can contain a password.
func Parse(raw string) (*url.URL, error) {
	scheme, rest, found := strings.Cut(raw, "://")
	if !found {
		if strings.Contains(raw, "@") { // a password would pass for a path
			return nil, errSyntax
		}
		return parseOne(raw)
	}
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	// A password with one of those delimiters passes for a host, a port, a path or a parameter,
	// which errors quote. Only a directory can contain an @: no host or USER: precedes it.
	if last := strings.LastIndex(rest, "@"); last > end && (end > 0 || strings.Contains(rest[:last], ":")) {
		return nil, errDelimiter
	}
	at := strings.LastIndex(rest[:end], "@") + 1 // after the user
	hosts := strings.Split(rest[at:end], ",")
	u, err := parseOne(scheme + "://" + rest[:at] + hosts[0] + rest[end:])
	if err != nil {
		return nil, err
	}
	for _, host := range hosts[1:] {
		one, err := parseOne(scheme + "://" + host)
		if err != nil {
			return nil, err
		}
		u.Host += "," + one.Host
	}
	return u, nil
}

func parseOne(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil {
		return nil, errSyntax // err would quote the password of redis://USER:PASSWORD as a port
	}
	return u, nil
}

// Brief returns what a message can quote of a URL: its scheme, hosts and path. If it is so
// malformed that those might contain a password, it returns "the URL".
func Brief(raw string) string {
	u, err := Parse(raw)
	if err != nil || u.Opaque != "" {
		return "the URL"
	}
	return u.Scheme + "://" + u.Host + u.Path
}

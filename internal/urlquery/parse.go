package urlquery

import (
	"errors"
	"net/url"
	"strings"
)

var errDelimiter = errors.New("it has an @ after its hosts: in a password, write / as %2F, ? as %3F and # as %23")

// Parse is url.Parse for URLs with several hosts: HOST:PORT,HOST:PORT. It parses each host
// separately, because url.Parse accepts IPv6 brackets only around a single host. The result's Host
// is the whole list. An error omits the URL, which can contain a password.
func Parse(raw string) (*url.URL, error) {
	scheme, rest, found := strings.Cut(raw, "://")
	if !found {
		return parseOne(raw)
	}
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	at := strings.LastIndex(rest[:end], "@") + 1 // after the user
	hosts := strings.Split(rest[at:end], ",")
	u, err := parseOne(scheme + "://" + rest[:at] + hosts[0] + rest[end:])
	// A password with one of those delimiters passes for a port, a path or a parameter's name,
	// which errors quote. Only a parameter's value, or a path without a host, has a use for an @.
	path, query, _ := strings.Cut(rest[end:], "?")
	firstName, _, _ := strings.Cut(query, "=")
	if end > 0 && (strings.Contains(path+firstName, "@") || err != nil && strings.Contains(rest[end:], "@")) {
		return nil, errDelimiter
	}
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
	if detail, is := errors.AsType[*url.Error](err); is {
		return nil, detail.Err
	}
	return u, err
}

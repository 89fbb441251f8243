package urlquery

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/setting"
)

var (
	errDelimiter = errors.New("it has an @ after its hosts: in a password, write / as %2F, ? as %3F and # as %23; " +
		"in a parameter, write @ as %40")
	errSyntax = errors.New("invalid URL: check its hosts and ports, and percent-encode special characters")
	errPadded = errors.New("the URL, its path or a parameter begins or ends with white space: remove that, " +
		"or write a space as %20")
)

// Parse is url.Parse for URLs with several hosts: HOST:PORT,HOST:PORT. It parses each host
// separately, because url.Parse accepts IPv6 brackets only around a single host. The result's Host
// is the whole list. An error quotes no part of the URL, which can contain a password.
//
// It drops white space around a host. Around a path or a parameter, that is an error, because it
// might be part of a directory's name or of a prefix, and so select other locks.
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
	parts := strings.FieldsFunc(rest[end:], func(r rune) bool { return strings.ContainsRune("?&=", r) })
	if parts = append(parts, scheme); !slices.Equal(parts, setting.Trim(parts)) {
		return nil, errPadded
	}
	at := strings.LastIndex(rest[:end], "@") + 1 // after the user
	hosts := setting.List(rest[at:end])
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

// Hosts returns the servers in a URL from Parse, each as HOST:PORT or HOST. None has an empty part,
// which a client library would replace with localhost or a default port.
func Hosts(u *url.URL) ([]string, error) {
	hosts := strings.Split(u.Host, ",")
	switch {
	case strings.HasSuffix(u.Host, ":") && strings.HasPrefix(u.Path, "//"):
		return nil, errors.New("list the servers without http:// or https://")
	case strings.Contains(u.Host, "="):
		return nil, errors.New("a connection string is not a URL: write " + u.Scheme +
			"://USER:PASSWORD@HOST:PORT, where USER can be empty, and percent-encode the password")
	}
	return hosts, setting.CheckHosts(hosts)
}

// Brief returns what a message can quote of a URL: its scheme, with valid hosts and a database's
// number, or with a directory. Anything else might be a password, so it then returns "the URL".
func Brief(raw string) string {
	u, err := Parse(raw)
	if err != nil || u.Scheme == "" || u.Opaque != "" {
		return "the URL"
	}
	if _, err := Hosts(u); u.Host != "" && (err != nil || strings.Trim(u.Path, "/0123456789") != "") {
		return "the URL"
	}
	return u.Scheme + "://" + u.Host + u.Path
}

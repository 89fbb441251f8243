package backend

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// endpointList matches HOST:PORT,HOST:PORT.
var endpointList = regexp.MustCompile(`^([\w.-]+:\d{1,5},?)+$`)

// parseURL is url.Parse for URLs with several hosts: HOST:PORT,HOST:PORT. It parses each host
// separately, because url.Parse accepts IPv6 brackets only around a single host. The result's Host
// is the whole list.
func parseURL(raw string) (*url.URL, error) {
	scheme, rest, found := strings.Cut(raw, "://")
	if !found {
		if endpointList.MatchString(raw) { // url.Parse would take the host of n1:7600 for a scheme
			return nil, errors.New("it needs a scheme, as in lockd://" + raw)
		}
		u, err := url.Parse(raw)
		if err != nil { // such as [::1]:7600
			err = errors.New("it needs a scheme, as in lockd://127.0.0.1:7600")
		}
		return u, err
	}
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	at := strings.LastIndex(rest[:end], "@") + 1 // after the user
	hosts := strings.Split(rest[at:end], ",")
	u, err := url.Parse(scheme + "://" + rest[:at] + hosts[0] + rest[end:])
	if err != nil {
		return nil, err
	}
	for _, host := range hosts[1:] {
		one, err := url.Parse(scheme + "://" + host)
		if err != nil {
			return nil, err
		}
		u.Host += "," + one.Host
	}
	return u, nil
}

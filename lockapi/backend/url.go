package backend

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/lockd-io/lockd/internal/urlquery"
)

// endpointList matches HOST:PORT,HOST:PORT.
var endpointList = regexp.MustCompile(`^([\w.-]+:\d{1,5},?)+$`)

// parseURL is urlquery.Parse, with advice for a URL that lacks its scheme.
func parseURL(raw string) (*url.URL, error) {
	if !strings.Contains(raw, "://") {
		if endpointList.MatchString(raw) { // url.Parse would take the host of n1:7600 for a scheme
			return nil, errors.New("it needs a scheme, as in lockd://" + raw)
		}
		u, err := urlquery.Parse(raw)
		if err != nil { // such as [::1]:7600
			err = errors.New("it needs a scheme, as in lockd://127.0.0.1:7600")
		}
		return u, err
	}
	return urlquery.Parse(raw)
}

// Package urlquery rejects the parts of a URL that its reader would drop without an error. If such
// a part names a CA, the connection would be unencrypted. The errors quote no values, which can be
// passwords.
package urlquery

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// nameSizeMax is above any parameter's name, and below the size of an auth token or a key.
const nameSizeMax = 31

// needValues are the parameters whose default is not a safe substitute for an empty value.
var needValues = []string{"ca", "cert", "key", "auth-token-file", "prefix", "db"}

// Check returns an error if u has a fragment, or a parameter that is malformed, is repeated, or
// is empty although it selects a file or a set of locks. After that, errors can quote the
// parameters' names.
func Check(u *url.URL) error {
	if u.Fragment != "" {
		return errors.New("the part after # would have no effect: remove it, or write # as %23")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return errors.New("malformed parameters: separate them with &, and write ; as %3B and % as %25")
	}
	for _, key := range slices.Sorted(maps.Keys(query)) {
		switch {
		case len(key) > nameSizeMax || strings.ContainsAny(key, ",+/ "):
			return errors.New("a parameter has an invalid name: write each as NAME=VALUE, and separate them with &")
		case len(query[key]) > 1:
			return fmt.Errorf("the parameter %s is repeated: give it once", key)
		case query.Get(key) == "" && slices.Contains(needValues, key):
			return fmt.Errorf("the parameter %s is empty: check for an unset variable", key)
		}
	}
	return nil
}

// Forbid returns an error, which ends with why, if the query has any of the keys.
func Forbid(query url.Values, why string, keys ...string) error {
	if i := slices.IndexFunc(keys, query.Has); i >= 0 {
		return fmt.Errorf("the parameter %s would have no effect: %s", keys[i], why)
	}
	return nil
}

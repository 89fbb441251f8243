package clientconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/lockd-io/lockd/internal/setting"
)

// The Python and JavaScript clients read the same file, and all three must pass the cases in
// clients/testdata/config.json. No error quotes a value, which might be a secret.

var (
	// errNodeFile means that a file configures lockd serve.
	errNodeFile = errors.New("this is a node's configuration, not a client's")

	errSyntax    = errors.New(`the file must be one JSON object in UTF-8, such as {"endpoints": ["10.0.0.1:7600"]}`)
	errEndpoints = errors.New(`endpoints must be a list of HOST:PORT, such as ["10.0.0.1:7600", "[::1]:7600"]`)
)

const keyList = "the keys are endpoints, endpoints-only, ca, cert, key, auth-token-file and backend"

var (
	nodeKey    = pattern(`(?m)^([^#\n]*[{,])? *["']?(node-id|data-dir|listen)["']? *:`)
	serviceKey = pattern(`(?m)^([^#\n]*[{,])? *["']?(endpoints|backend)["']? *:`)

	// secretValue matches an auth token or a PEM block that was pasted where a file name belongs.
	secretValue = pattern(`^lockd_[A-Z2-7]{26,}$|-----BEGIN|\n`)
	// quotableKey matches a key that is too short to be a pasted secret.
	quotableKey = pattern(`^[\w-]{1,20}$`)
)

// pattern compiles an expression on first use. Otherwise every program that imports a client would
// spend time on these at startup.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// parse returns the settings in a file, with file names as written.
func parse(text []byte) (s Settings, err error) {
	if nodeKey().Match(text) && !serviceKey().Match(text) {
		return Settings{}, errNodeFile
	}
	if len(bytes.Trim(text, " \t\r\n")) == 0 { // such as /dev/null
		return Settings{}, nil
	}
	var object map[string]any // a struct would also match keys in another case
	err = json.Unmarshal(text, &object)
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		return Settings{}, fmt.Errorf("%w: see line %d", errSyntax, 1+bytes.Count(text[:syntax.Offset], []byte("\n")))
	}
	if err != nil || object == nil || !utf8.Valid(text) {
		return Settings{}, errSyntax
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if err := s.set(key, object[key]); err != nil {
			return Settings{}, err
		}
	}
	if s.Backend != "" && (s.Endpoints != nil || s.CA != "" || s.Cert != "" || s.Key != "") {
		return Settings{}, errors.New("backend cannot be used with endpoints, ca, cert or key")
	}
	if s.EndpointsOnly != nil && s.Endpoints == nil {
		return Settings{}, errors.New("endpoints-only needs endpoints in the same file")
	}
	return s, nil
}

// set sets the field for a key.
func (s *Settings) set(key string, value any) error {
	files := map[string]*string{"ca": &s.CA, "cert": &s.Cert, "key": &s.Key, "auth-token-file": &s.AuthTokenFile}
	text, _ := value.(string)
	truth, isBool := value.(bool)
	switch file := files[key]; {
	case key == "endpoints":
		return s.setEndpoints(value)
	case key == "endpoints-only" && isBool:
		s.EndpointsOnly = &truth
	case key == "endpoints-only":
		return errors.New("endpoints-only must be true or false")
	case key == "backend" && strings.Contains(text, "://"):
		s.Backend = text
	case key == "backend":
		return errors.New("backend must be a URL, such as local:///run/locks")
	case file != nil && text != "" && !secretValue().MatchString(text):
		*file = text
	case file != nil:
		return fmt.Errorf("%s must be the name of a file", key)
	case quotableKey().MatchString(key):
		return fmt.Errorf("unknown key %q: %s", key, keyList)
	default:
		return errors.New("unknown key: " + keyList)
	}
	return nil
}

func (s *Settings) setEndpoints(value any) error {
	items, _ := value.([]any)
	if len(items) == 0 {
		return errEndpoints
	}
	for _, item := range items {
		text, _ := item.(string)
		s.Endpoints = append(s.Endpoints, text)
	}
	if err := setting.CheckEndpoints(s.Endpoints); err != nil {
		return fmt.Errorf("%w: %w", errEndpoints, err)
	}
	return nil
}

// Format returns the content of a file with the settings, which must not include Backend. It fails
// if a client would reject that file, for example because an endpoint is invalid.
func (s *Settings) Format() ([]byte, error) {
	text, err := json.MarshalIndent(struct {
		Endpoints     []string `json:"endpoints"`
		EndpointsOnly *bool    `json:"endpoints-only,omitempty"`
		CA            string   `json:"ca,omitempty"`
		Cert          string   `json:"cert,omitempty"`
		Key           string   `json:"key,omitempty"`
		AuthTokenFile string   `json:"auth-token-file,omitempty"`
	}{s.Endpoints, s.EndpointsOnly, s.CA, s.Cert, s.Key, s.AuthTokenFile}, "", "  ")
	if err != nil {
		return nil, err
	}
	if _, err := parse(text); err != nil {
		return nil, err
	}
	return append(text, '\n'), nil
}

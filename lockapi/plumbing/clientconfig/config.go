// Package clientconfig decides which lock service a client uses, and with which credentials. The
// lockd command and lockapi.Open("") share it, so that they always agree.
//
// Flags take precedence over LOCKD_* variables, and those over the client configuration file.
// docs/reference/client-configuration.md describes both that order and the file.
package clientconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/setting"
)

// EndpointDefault is the endpoint if none is configured: the first node of lockd dev.
const EndpointDefault = "127.0.0.1:7600"

// ErrTwoServices means that both endpoints and a backend are given. Choosing one could give a lock
// to two holders.
var ErrTwoServices = errors.New(
	"use either --endpoints or --backend, not both (also check LOCKD_ENDPOINTS and LOCKD_BACKEND)")

// Settings select a lock service. An empty field is not set.
type Settings struct {
	Endpoints []string // a cluster's nodes, as HOST:PORT
	Backend   string   // a URL, instead of Endpoints

	EndpointsOnly *bool // whether to dial no address that a node names

	// File names:
	CA, Cert, Key string
	AuthTokenFile string

	Fleet Fleet // instead of CA, Cert and Key
}

// FromEnvironment returns the settings in the LOCKD_* variables, unless one is invalid.
func FromEnvironment() (Settings, error) {
	s := Settings{
		Backend: os.Getenv("LOCKD_BACKEND"), CA: os.Getenv("LOCKD_CA"), Cert: os.Getenv("LOCKD_CERT"),
		Key: os.Getenv("LOCKD_KEY"), AuthTokenFile: os.Getenv("LOCKD_AUTH_TOKEN_FILE"),
		Fleet: Fleet{
			Name: os.Getenv("LOCKD_FLEET_NAME"), KeyFile: os.Getenv("LOCKD_FLEET_KEY_FILE"),
			OtherKeyFile: os.Getenv("LOCKD_FLEET_OTHER_KEY_FILE"),
		},
	}
	if list := os.Getenv("LOCKD_ENDPOINTS"); list != "" {
		s.Endpoints = setting.List(list)
	}
	if text := os.Getenv("LOCKD_ENDPOINTS_ONLY"); text != "" {
		only, err := strconv.ParseBool(strings.TrimSpace(text))
		if err != nil {
			return Settings{}, errors.New("LOCKD_ENDPOINTS_ONLY must be true or false")
		}
		s.EndpointsOnly = &only
	}
	return s, nil
}

// IsEndpointsOnly reports whether EndpointsOnly is set and true.
func (s *Settings) IsEndpointsOnly() bool { return s.EndpointsOnly != nil && *s.EndpointsOnly }

// hasIdentity reports whether the settings say who the client is.
func (s *Settings) hasIdentity() bool { return s.Cert != "" || s.Key != "" || s.AuthTokenFile != "" }

// URL returns Backend. If that is a cluster, it adds AuthTokenFile and EndpointsOnly, unless the
// URL has its own.
func (s *Settings) URL() string {
	added := url.Values{}
	if s.AuthTokenFile != "" && s.URLTakes("auth-token-file") {
		added.Set("auth-token-file", s.AuthTokenFile)
	}
	if s.IsEndpointsOnly() && s.URLTakes("endpoints-only") {
		added.Set("endpoints-only", "1")
	}
	switch {
	case len(added) == 0:
		return s.Backend
	case strings.Contains(s.Backend, "?"):
		return s.Backend + "&" + added.Encode()
	}
	return s.Backend + "?" + added.Encode()
}

// URLTakes reports whether Backend is a cluster's URL that lacks an option.
func (s *Settings) URLTakes(option string) bool {
	_, query, _ := strings.Cut(s.Backend, "?")
	own, _ := url.ParseQuery(query) // opening the backend reports the error
	return strings.HasPrefix(s.Backend, "lockd://") && !own.Has(option)
}

// A Config holds the settings in effect. Exactly one of Endpoints and Backend is set.
type Config struct {
	Settings
	File string // the file that was read, or ""

	isDefault bool // nothing selects a service
}

// Resolve completes the settings from flags and variables with those in a file: the one at path or,
// if path is "", the first that exists of LOCKD_CONFIG, ~/.config/lockd/client.json and
// /etc/lockd/client.json. The error names the file and the key, but never quotes a value.
//
// The file is not read if it could add nothing, so it may be private to another user. That includes
// any given Backend, whose URL contains its own credentials. With a fleet's key, the file adds only
// the service, and no credentials.
func Resolve(given Settings, path string) (Config, error) {
	c := Config{Settings: given}
	inFleet := c.Backend == "" && c.Fleet.Given()
	switch {
	case c.Backend != "" && c.Endpoints != nil:
		return c, ErrTwoServices
	case inFleet && (c.CA != "" || c.Cert != "" || c.Key != ""):
		return c, errFleetAndFiles
	case c.Backend != "", c.Endpoints != nil && (inFleet || c.CA != "" && c.hasIdentity()):
		return c, nil
	}
	file, name, err := find(path)
	if err != nil {
		return c, err
	}
	if inFleet && file.Backend == "" {
		file = Settings{Endpoints: file.Endpoints, EndpointsOnly: file.EndpointsOnly}
	}
	c.File, c.CA = name, cmp.Or(c.CA, file.CA)
	if c.Endpoints == nil {
		c.Endpoints, c.Backend = file.Endpoints, file.Backend
		c.EndpointsOnly = cmp.Or(c.EndpointsOnly, file.EndpointsOnly) // it describes the file's endpoints
	}
	// An identity is replaced as a whole. Otherwise the file's auth token would override a given
	// certificate, and the client would act under another name.
	if !c.hasIdentity() {
		c.Cert = file.Cert
		c.Key = file.Key
		c.AuthTokenFile = file.AuthTokenFile
	}
	c.isDefault = c.Endpoints == nil && c.Backend == ""
	if c.isDefault {
		c.Endpoints = []string{EndpointDefault}
	}
	return c, nil
}

// Source returns a sentence about where the settings came from, for an error that they might have
// caused. It returns "" if the user gave all of them directly.
func (c *Config) Source() string {
	switch {
	case c.isDefault:
		return `No address is configured. To try lockd, run "lockd dev" in another terminal. To use a cluster, ` +
			"set --endpoints or LOCKD_ENDPOINTS, or install a client.json (" +
			docs.At + "docs/operate/install.md#configure-clients)"
	case c.File != "":
		return "The client configuration is " + c.File
	}
	return ""
}

// Blame adds the file's name to an error about the settings, unless err is nil or no file was read.
func (c *Config) Blame(err error) error {
	if err == nil || c.File == "" {
		return err
	}
	return fmt.Errorf("%w (the client configuration is %s)", err, c.File)
}

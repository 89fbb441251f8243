package clientconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

// FileName is the name of a client configuration file within a directory.
const FileName = "client.yaml"

// systemDir holds the configuration for all users of a host.
const systemDir = "/etc/lockd"

// errNodeFile means that a file configures lockd serve.
var errNodeFile = errors.New("this is a node's configuration, not a client's")

// secretValue matches a token or a PEM block that was pasted where a file name belongs. The error
// for opening such a file would reveal the secret.
var secretValue = regexp.MustCompile(`^lockd_[A-Z2-7]{26,}$|-----BEGIN|\n`)

// find reads the file that Resolve describes. name is "" if there is none.
func find(path string) (s Settings, name string, err error) {
	if path != "" {
		return read(path)
	}
	path = os.Getenv("LOCKD_CONFIG")
	if path != "" {
		// lockd serve uses the same variable, and the container image sets it.
		if s, name, err = read(path); !errors.Is(err, errNodeFile) {
			return s, name, err
		}
	}
	for _, path := range []string{userDir(), systemDir} {
		// Stat also fails in another user's directory, such as an inherited HOME after sudo -u.
		if _, err := os.Stat(fileAt(path)); err == nil {
			return read(path)
		}
	}
	return Settings{}, "", nil
}

// userDir returns the directory of the user's configuration, or "" if there is no home directory.
func userDir() string {
	if dir := os.Getenv("XDG_CONFIG_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "lockd")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, ".config", "lockd")
}

// fileAt returns path, or the configuration file in it if it is a directory.
func fileAt(path string) string {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return filepath.Join(path, FileName)
	}
	return path
}

// read reads a file, and returns its absolute name. The file names in s are absolute too, so that
// they stay valid for reloading if the program changes its directory.
func read(path string) (s Settings, name string, err error) {
	if name, err = filepath.Abs(fileAt(path)); err != nil {
		return s, "", err
	}
	text, err := os.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return s, "", fmt.Errorf("client configuration: %w: run as its owner, or install your own in "+
			"~/.config/lockd (docs/operate/install.md)", err)
	case err != nil:
		return s, "", fmt.Errorf("client configuration: %w", err)
	}
	if s, err = parse(name, text); err != nil {
		return s, "", err
	}
	for _, file := range []*string{&s.CA, &s.Cert, &s.Key, &s.TokenFile} {
		if *file != "" && !filepath.IsAbs(*file) {
			*file = filepath.Join(filepath.Dir(name), *file)
		}
	}
	return s, name, nil
}

// parse parses the file with the given name. The error has one line per problem.
func parse(name string, text []byte) (s Settings, err error) {
	var document yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	switch err := decoder.Decode(&document); {
	case errors.Is(err, io.EOF):
		return s, nil
	case err != nil:
		return s, fmt.Errorf("%s: %w", name, err)
	case document.Content[0].Kind != yaml.MappingNode, !errors.Is(decoder.Decode(new(yaml.Node)), io.EOF):
		return s, fmt.Errorf("%s: must be one YAML document with keys such as endpoints and ca", name)
	}
	var wrong []error
	seen := make(map[string]bool)
	for pairs := document.Content[0].Content; len(pairs) > 0; pairs = pairs[2:] {
		key := pairs[0].Value
		err := s.set(key, pairs[1])
		if err == nil && seen[key] {
			err = fmt.Errorf("%s is set twice", key)
		}
		seen[key] = true
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s:%d: %w", name, pairs[0].Line, err))
		}
	}
	switch {
	case (seen["node-id"] || seen["data-dir"] || seen["listen"]) && !seen["endpoints"] && !seen["backend"]:
		return s, fmt.Errorf("%s: %w", name, errNodeFile)
	case seen["backend"] && (seen["endpoints"] || seen["ca"] || seen["cert"] || seen["key"]):
		wrong = append(wrong, fmt.Errorf("%s: backend cannot be used with endpoints, ca, cert or key", name))
	}
	return s, errors.Join(wrong...)
}

// set sets the field for a key.
func (s *Settings) set(key string, value *yaml.Node) error {
	files := map[string]*string{"ca": &s.CA, "cert": &s.Cert, "key": &s.Key, "token-file": &s.TokenFile}
	isText := value.Kind == yaml.ScalarNode && value.Tag != "!!null" && value.Value != ""
	switch file := files[key]; {
	case key == "endpoints":
		return s.setEndpoints(value)
	case key == "backend" && isText && strings.Contains(value.Value, "://"):
		s.Backend = value.Value
	case key == "backend":
		return errors.New("backend must be a URL, such as local:///run/locks")
	case file != nil && isText && !secretValue.MatchString(value.Value):
		*file = value.Value
	case file != nil:
		return fmt.Errorf("%s must be the name of a file", key)
	default:
		return fmt.Errorf("unknown key %q: the keys are endpoints, ca, cert, key, token-file and backend",
			secretValue.ReplaceAllString(key, "..."))
	}
	return nil
}

// setEndpoints accepts a YAML list, or a comma-separated one as in the flag.
func (s *Settings) setEndpoints(value *yaml.Node) error {
	items := value.Content
	if value.Kind != yaml.SequenceNode || len(items) == 0 {
		items = []*yaml.Node{value}
	}
	for _, item := range items {
		for endpoint := range strings.SplitSeq(item.Value, ",") {
			endpoint = strings.TrimSpace(endpoint)
			if !isEndpoint(endpoint) {
				return errors.New("endpoints must be a list of HOST:PORT, such as [10.0.0.1:7600, 10.0.0.2:7600]")
			}
			s.Endpoints = append(s.Endpoints, endpoint)
		}
	}
	return nil
}

func isEndpoint(text string) bool {
	host, port, err := net.SplitHostPort(text)
	return err == nil && host != "" && port != "" && !strings.ContainsAny(text, "/@")
}

// Format returns the content of a file with the settings, which must not include Backend. The error
// lists what would make that file invalid.
func (s *Settings) Format() ([]byte, error) {
	text, err := yaml.Marshal(struct {
		Endpoints []string `yaml:"endpoints,flow"`
		CA        string   `yaml:"ca,omitempty"`
		Cert      string   `yaml:"cert,omitempty"`
		Key       string   `yaml:"key,omitempty"`
		TokenFile string   `yaml:"token-file,omitempty"`
	}{s.Endpoints, s.CA, s.Cert, s.Key, s.TokenFile})
	if err != nil {
		return nil, err
	}
	if _, err := parse(FileName, text); err != nil {
		return nil, err
	}
	const header = "# For the lockd command and lockapi.Open(\"\"). File names are relative to this file.\n"
	return append([]byte(header), text...), nil
}

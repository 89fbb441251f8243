package clientconfig

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// This file implements the subset of YAML in docs/reference/client-configuration.md. The Python and
// JavaScript clients have their own parsers, and all three must pass clients/testdata/config.

var (
	// errNodeFile means that a file configures lockd serve.
	errNodeFile = errors.New("this is a node's configuration, not a client's")

	errLine      = errors.New("expected KEY: VALUE on one line; " + keyList)
	errEndpoints = errors.New("endpoints must be a list of HOST:PORT, such as [10.0.0.1:7600, '[::1]:7600']")
)

const keyList = "the keys are endpoints, ca, cert, key, token-file and backend"

var (
	nodeKey    = pattern(`^([^#]*[{,])? *["']?(node-id|data-dir|listen)["']? *:`)
	serviceKey = pattern(`^([^#]*[{,])? *["']?(endpoints|backend)["']? *:`)

	// control includes everything that some editor or YAML parser takes for the end of a line.
	control   = pattern(`[\x00-\x1f\x7f-\x9f\x{2028}\x{2029}\x{feff}]`)
	blankLine = pattern(`^ *(#.*)?$`)
	startLine = pattern(`^---( +#.*| *)$`)
	pairLine  = pattern(`^([a-z-]+):( .*)?$`)
	itemLine  = pattern(`^( *)-( .*)?$`)

	quotedValue = pattern(`^ *("[^"\\]*"|'[^']*')( +#.*| *)$`)
	notPlain    = pattern("^[-?:,\\[\\]{}#&*!|>'\"%@`]|: |:$|^(~|null|Null|NULL)$")
	endpoint    = pattern(`^(?:[\w.-]+|\[[\w.:%-]+\]):(\d{1,5})$`)

	// secretValue matches a token or a PEM block that was pasted where a file name belongs. The
	// error for opening such a file would reveal the secret.
	secretValue = pattern(`^lockd_[A-Z2-7]{26,}$|-----BEGIN`)
)

// pattern compiles an expression on first use. Otherwise every program that imports a client would
// spend half a millisecond on these at startup.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// A line is a line of the file that is neither blank nor a comment.
type line struct {
	number int // from 1
	text   string
}

// parse parses the file with the given name. The error describes the first problem.
func parse(name string, text []byte) (Settings, error) {
	if !utf8.Valid(text) {
		return Settings{}, fmt.Errorf("%s: the file must be in UTF-8", name)
	}
	all := strings.Split(strings.ReplaceAll(strings.TrimPrefix(string(text), "\ufeff"), "\r\n", "\n"), "\n")
	if slices.ContainsFunc(all, nodeKey().MatchString) && !slices.ContainsFunc(all, serviceKey().MatchString) {
		return Settings{}, fmt.Errorf("%s: %w", name, errNodeFile)
	}
	var lines []line
	for i, text := range all {
		if control().MatchString(text) {
			return Settings{}, fmt.Errorf("%s:%d: tabs and other control characters are not allowed", name, i+1)
		}
		if !blankLine().MatchString(text) {
			lines = append(lines, line{i + 1, text})
		}
	}
	if len(lines) > 0 && startLine().MatchString(lines[0].text) {
		lines = lines[1:]
	}
	var s Settings
	if number, err := s.setLines(lines); err != nil {
		return Settings{}, fmt.Errorf("%s:%d: %w", name, number, err)
	}
	if s.Backend != "" && (s.Endpoints != nil || s.CA != "" || s.Cert != "" || s.Key != "") {
		return Settings{}, fmt.Errorf("%s: backend cannot be used with endpoints, ca, cert or key", name)
	}
	return s, nil
}

// setLines sets the fields for all lines. With an error, it returns the number of the line.
func (s *Settings) setLines(lines []line) (number int, err error) {
	seen := make(map[string]bool)
	for len(lines) > 0 {
		number = lines[0].number
		pair := pairLine().FindStringSubmatch(lines[0].text)
		if pair == nil {
			return number, errLine
		}
		key, value := pair[1], withoutComment(pair[2])
		if seen[key] {
			return number, fmt.Errorf("%s is set twice", key)
		}
		seen[key] = true
		lines = lines[1:]
		if key == "endpoints" && value == "" && len(lines) > 0 && itemLine().MatchString(lines[0].text) {
			if lines, err = s.addBlockList(lines); err != nil {
				return lines[0].number, err
			}
		} else if err := s.set(key, value); err != nil {
			return number, err
		}
	}
	return 0, nil
}

// addBlockList adds the endpoints in the items at the start of lines, and returns the remaining
// lines. With an error, the first of them is the invalid item.
func (s *Settings) addBlockList(lines []line) ([]line, error) {
	indent := itemLine().FindStringSubmatch(lines[0].text)[1]
	for ; len(lines) > 0; lines = lines[1:] {
		item := itemLine().FindStringSubmatch(lines[0].text)
		if item == nil {
			break
		}
		if item[1] != indent {
			return lines, errors.New("the items of a list must have the same indentation")
		}
		if err := s.addEndpoint(scalar(withoutComment(item[2]))); err != nil {
			return lines, err
		}
	}
	return lines, nil
}

// set sets the field for a key.
func (s *Settings) set(key, value string) error {
	files := map[string]*string{"ca": &s.CA, "cert": &s.Cert, "key": &s.Key, "token-file": &s.TokenFile}
	switch file, text := files[key], scalar(value); {
	case key == "endpoints":
		return s.addEndpoints(value)
	case key == "backend" && strings.Contains(text, "://"):
		s.Backend = text
	case key == "backend":
		return errors.New("backend must be a URL, such as local:///run/locks")
	case file != nil && text != "" && !secretValue().MatchString(text):
		*file = text
	case file != nil:
		return fmt.Errorf("%s must be the name of a file, plain or in quotes without escapes", key)
	default:
		return fmt.Errorf("unknown key %q: %s", key, keyList)
	}
	return nil
}

// addEndpoints accepts a flow list, or a comma-separated scalar as in the flag.
func (s *Settings) addEndpoints(value string) error {
	isList := strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]")
	items := scalar(value)
	if isList {
		items = value[1 : len(value)-1]
	}
	for item := range strings.SplitSeq(items, ",") {
		item = strings.Trim(item, " ")
		if isList {
			item = scalar(item)
		}
		if err := s.addEndpoint(item); err != nil {
			return err
		}
	}
	return nil
}

func (s *Settings) addEndpoint(text string) error {
	match := endpoint().FindStringSubmatch(text)
	if match == nil {
		return errEndpoints
	}
	if port, err := strconv.ParseUint(match[1], 10, 16); err != nil || port == 0 {
		return errEndpoints
	}
	s.Endpoints = append(s.Endpoints, text)
	return nil
}

// withoutComment returns the value in the rest of a line, still in its quotes.
func withoutComment(rest string) string {
	if match := quotedValue().FindStringSubmatch(rest); match != nil {
		return match[1]
	}
	value, _, _ := strings.Cut(rest, " #")
	return strings.Trim(value, " ")
}

// scalar returns the string that a value denotes, or "" if it is empty or not a scalar.
func scalar(value string) string {
	if match := quotedValue().FindStringSubmatch(value); match != nil && match[1] == value {
		return value[1 : len(value)-1]
	}
	if notPlain().MatchString(value) {
		return ""
	}
	return value
}

// Format returns the content of a file with the settings, which must not include Backend. It fails
// if an endpoint is invalid, or if the syntax cannot express a file name.
func (s *Settings) Format() ([]byte, error) {
	text := []byte("# For the lockd command and its client libraries. File names are relative to this file.\n")
	text = fmt.Appendf(text, "endpoints: ['%s']\n", strings.Join(s.Endpoints, "', '"))
	for _, pair := range [][2]string{{"ca", s.CA}, {"cert", s.Cert}, {"key", s.Key}, {"token-file", s.TokenFile}} {
		if pair[1] != "" {
			text = fmt.Appendf(text, "%s: %s\n", pair[0], quote(pair[1]))
		}
	}
	parsed, err := parse(FileName, text)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(parsed.Endpoints, s.Endpoints) {
		return nil, errEndpoints
	}
	return text, nil
}

// quote returns a value that denotes name, or "" if there is none.
func quote(name string) string {
	for _, value := range []string{name, "'" + name + "'", `"` + name + `"`} {
		if scalar(withoutComment(" "+value)) == name && !control().MatchString(name) {
			return value
		}
	}
	return ""
}

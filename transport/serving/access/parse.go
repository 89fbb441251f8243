package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/setting"
)

// Policy limits, which keep decisions fast and catch the wrong file.
const (
	policySizeMax = setting.FileSizeMax
	rulesMax      = 256 // per identity; a decision might scan them all
)

// Load reads a policy from a file. The error has one line per problem.
func Load(file string) (*Policy, error) {
	text, err := setting.ReadFile(file) // YAML has its own rules for byte order marks
	if err != nil {
		return nil, err
	}
	p, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return p, nil
}

// Parse parses a policy. The error has one line per problem.
func Parse(text []byte) (*Policy, error) {
	switch {
	case len(text) > policySizeMax:
		return nil, fmt.Errorf("policy exceeds %d bytes", policySizeMax)
	case !bytes.HasSuffix(text, []byte("\n")):
		// A truncated line could be a shorter prefix, which would grant more.
		return nil, errors.New("missing final newline: the file might be empty or half written")
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	var f policyFile
	if err := d.Decode(&f); errors.Is(err, io.EOF) {
		return nil, errors.New("the file has no content")
	} else if err != nil {
		return nil, withoutContent(err)
	}
	if err := d.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, errors.New("a policy must be a single YAML document")
	}
	sum := sha256.Sum256(text)
	c := checker{policy: &Policy{
		hash: hex.EncodeToString(sum[:8]), authTokens: make(map[[sha256.Size]byte]*Identity),
		certificates: make(map[string]*Identity),
	}}
	c.check(&f)
	if c.wrong != nil {
		return nil, errors.Join(c.wrong...)
	}
	return c.policy, nil
}

// A policyFile is the YAML schema of a policy.
type policyFile struct {
	Identities []identityText
	Anyone     []ruleText
}

type identityText struct {
	Name         text
	Certificates []text
	AuthTokens   []text `yaml:"auth-tokens"`
	Rules        []ruleText
}

type ruleText struct {
	Prefix *text
	Rights []text
}

// A text is a YAML string with its line number.
type text struct {
	value string
	line  int
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (t *text) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode || !api.ValidText(n.Value, api.NameSizeMax) {
		return &yaml.TypeError{Errors: []string{fmt.Sprintf("line %d: expected a string of at most %d bytes",
			n.Line, api.NameSizeMax)}}
	}
	t.value, t.line = n.Value, n.Line
	return nil
}

var (
	unknownField = regexp.MustCompile(`field (.*) not found in type .*`)
	wrongType    = regexp.MustCompile(`cannot unmarshal (?s:.*)`)
)

// withoutContent strips quoted values, which might be auth tokens, from a decoder error. Key names
// remain.
func withoutContent(err error) error {
	var all *yaml.TypeError
	if !errors.As(err, &all) {
		return err
	}
	lines := make([]error, len(all.Errors))
	for i, line := range all.Errors {
		line = wrongType.ReplaceAllString(line, "expected a list, or fields of the form NAME: VALUE")
		lines[i] = errors.New(unknownField.ReplaceAllString(line, `unknown key "$1"`))
	}
	return errors.Join(lines...)
}

// A checker validates a policyFile and builds the Policy.
type checker struct {
	policy *Policy
	wrong  []error
}

func (c *checker) fail(at text, format string, args ...any) {
	if at.line > 0 {
		format, args = "line %d: "+format, append([]any{at.line}, args...)
	}
	c.wrong = append(c.wrong, fmt.Errorf(format, args...))
}

func (c *checker) check(f *policyFile) {
	p := c.policy
	p.anyone = &Identity{rules: c.rules(f.Anyone, nil)}
	if f.Identities == nil {
		c.fail(text{}, "the identities list is missing")
	}
	names := make(map[string]bool)
	for _, t := range f.Identities {
		i := &Identity{Name: t.Name.value, rules: c.rules(t.Rules, p.anyone.rules)}
		known := append(t.AuthTokens, t.Certificates...)
		switch {
		case len(known) == 0:
			c.fail(t.Name, "%q has neither certificates nor auth tokens, so no client can authenticate as it", i.Name)
		case i.Name == "":
			c.fail(known[0], "an identity needs a name")
		case len(i.Name) > api.IdentitySizeMax:
			c.fail(t.Name, "an identity name is limited to %d bytes", api.IdentitySizeMax)
		case names[i.Name]:
			c.fail(t.Name, "duplicate identity name %q", i.Name)
		case len(t.Rules) > rulesMax:
			c.fail(t.Name, "%q has %d rules, at most %d", i.Name, len(t.Rules), rulesMax)
		}
		names[i.Name] = true
		for _, name := range t.Certificates {
			if other := p.certificates[name.value]; other != nil {
				c.fail(name, "the certificate %q already belongs to %q", name.value, other.Name)
			} else if name.value == "" {
				c.fail(name, "a certificate name must not be empty")
			}
			p.certificates[name.value] = i
		}
		for _, sum := range t.AuthTokens {
			c.authToken(sum, i)
		}
	}
}

func (c *checker) authToken(t text, of *Identity) {
	sum, err := hex.DecodeString(t.value)
	if err != nil || len(sum) != sha256.Size { // do not echo the value, which might be an auth token
		c.fail(t, "an auth token must be given as its SHA-256, %d hexadecimal digits: lockd auth-token prints it",
			2*sha256.Size)
		return
	}
	if other := c.policy.authTokens[[sha256.Size]byte(sum)]; other != nil {
		c.fail(t, "this auth token already belongs to %q", other.Name)
	}
	c.policy.authTokens[[sha256.Size]byte(sum)] = of
}

// rules validates an identity's rules and appends the rules for anyone.
func (c *checker) rules(texts []ruleText, anyone []rule) (all []rule) {
	scripts := true
	defer func() {
		all = append(all, anyone...)
		for i := range all {
			if !scripts {
				all[i].rights &^= Script
			}
		}
	}()
	for _, t := range texts {
		var one rule
		at := text{}
		for _, right := range t.Rights {
			at = right
			if right.value == noScript {
				scripts = false
			} else if parseRight(right.value) == 0 {
				c.fail(right, "unknown right %q: there are acquire, read, release, script, no-script, backup and admin",
					right.value)
			}
			one.rights |= parseRight(right.value)
		}
		switch {
		case t.Prefix == nil:
			c.fail(at, `a rule needs a prefix; "" is for all names`)
			continue
		case len(t.Rights) == 0:
			c.fail(*t.Prefix, "a rule needs rights")
		case one.rights&Admin != 0 && t.Prefix.value != "":
			c.fail(*t.Prefix, `admin does not apply to names: grant it with the prefix ""`)
		case one.rights&Backup != 0 && t.Prefix.value != "":
			c.fail(*t.Prefix, `a backup contains all names: grant backup with the prefix ""`)
		}
		one.prefix = t.Prefix.value
		if one.rights != 0 { // it might contain only no-script
			all = append(all, one)
		}
	}
	return all
}

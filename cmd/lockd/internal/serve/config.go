package serve

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/setting"
)

// readConfig records the flags from the command line and the environment, which reread needs, and
// completes them from the configuration file.
func (f *serveFlags) readConfig(flags *pflag.FlagSet) error {
	f.given = make(map[string]string)
	flags.Visit(func(flag *pflag.Flag) {
		f.given[flag.Name] = textOf(flag)
	})
	if err := checkGiven(flags); err != nil {
		return err
	}
	return fromFile(flags)
}

// textOf returns a flag's value in its command-line form.
func textOf(flag *pflag.Flag) string {
	text := flag.Value.String()
	if _, isList := flag.Value.(pflag.SliceValue); isList {
		return text[1 : len(text)-1] // without the brackets
	}
	return text
}

// reread returns the flags that the same command line and environment would yield now.
func (f *serveFlags) reread() (*serveFlags, error) {
	next, flags := new(serveFlags), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	next.add(flags)
	for name, text := range f.given {
		_ = flags.Set(name, text) // it was accepted before, and cobra's own flags do not matter
	}
	err := fromFile(flags)
	next.keepDefaults(f)
	return next, err
}

// fromFile fills in unset flags from the YAML file in --config, if any, whose keys are flag names.
func fromFile(flags *pflag.FlagSet) error {
	path := flags.Lookup("config").Value.String()
	if path == "" {
		return nil
	}
	text, err := setting.ReadFile(path) // YAML has its own rules for byte order marks
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	keys, err := parseYAML(text)
	if err != nil {
		return fmt.Errorf("--config %s: %w", path, err)
	}
	var wrong []error
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		f, value := flags.Lookup(key), keys[key]
		if f == nil || key == "config" || key == "check" || key == "help" {
			wrong = append(wrong, fmt.Errorf("--config %s:%d: unknown key %q", path, value.Line, key))
			continue
		}
		text, err := flagText(&value)
		source := fmt.Sprintf("--config %s:%d", path, value.Line)
		switch isEmptyList := value.Kind == yaml.SequenceNode && len(value.Content) == 0; {
		case err != nil:
			wrong = append(wrong, fmt.Errorf("%s: %w", source, err))
		case f.Changed, isEmptyList && f.Value.Type() == "stringSlice":
		default:
			source += ": " + key
			wrong = append(wrong, cmp.Or(checkValue(source, text), cli.ValueError(source, flags.Set(key, text))))
		}
	}
	return errors.Join(wrong...)
}

// parseYAML returns the settings in a configuration file.
func parseYAML(text []byte) (keys map[string]yaml.Node, err error) {
	var document yaml.Node
	documents := yaml.NewDecoder(bytes.NewReader(text))
	switch err := documents.Decode(&document); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	case document.Content[0].Tag == "!!str": // such as a key file, which the decoder's error would quote
		return nil, errors.New("the file must have one setting on each line, such as node-id: n1")
	case !errors.Is(documents.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New("only the first YAML document would count: remove the --- after it")
	}
	err = document.Decode(&keys)
	return keys, err
}

// flagText converts a YAML value to its command-line form.
func flagText(n *yaml.Node) (string, error) {
	switch n.Kind {
	case yaml.ScalarNode:
		if n.Tag == "!!null" {
			return "", nil
		}
		return n.Value, nil
	case yaml.SequenceNode:
		var items []string
		if err := n.Decode(&items); err != nil {
			return "", err
		}
		return strings.Join(items, ","), nil
	default:
		return "", errors.New("must be a value or a list of values")
	}
}

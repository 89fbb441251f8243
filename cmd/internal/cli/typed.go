package cli

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/internal/setting"
)

// ListsNames annotates a list of lock names or prefixes, in which white space is significant.
const ListsNames = "lists names"

// ReadAsTyped makes the flags read numbers, durations, booleans and lists as people type them, from
// the command line, a variable or a file alike. Strings stay as they are. Program calls it for
// every command, and a second call changes nothing.
func ReadAsTyped(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		switch f.Value.(type) {
		case typedValue, typedBool, typedList:
			return
		}
		// pflag's help omits the zero values of its own types, but only "0" and "" for others.
		switch kind := f.Value.Type(); {
		case kind == "bool":
			f.Value = typedBool{typedValue{f.Value, cleanBool}}
		case strings.HasPrefix(strings.TrimPrefix(kind, "u"), "int"):
			f.Value = typedValue{f.Value, cleanInteger}
		case kind == "duration":
			f.Value = typedValue{f.Value, cleanDuration}
			if f.DefValue == "0s" {
				f.DefValue = "0"
			}
		case kind == "stringSlice":
			clean := cleanList
			if f.Annotations[ListsNames] != nil {
				clean = checkNames
			}
			f.Value = typedList{typedValue{f.Value, clean}, f.Value.(pflag.SliceValue)}
			f.DefValue = strings.TrimPrefix(f.DefValue, "[]")
		}
	})
}

// A typedValue cleans or refuses a text before the flag's own value parses it.
type typedValue struct {
	pflag.Value
	clean func(string) (string, error)
}

// A typedBool is a typedValue that pflag still takes for a switch.
type typedBool struct{ typedValue }

func (typedBool) IsBoolFlag() bool { return true }

// A typedList is a typedValue that is still a pflag.SliceValue.
type typedList struct {
	typedValue
	pflag.SliceValue
}

func (v typedValue) Set(text string) error {
	text, err := v.clean(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}

func cleanBool(text string) (string, error) { return strings.TrimSpace(text), nil }

func cleanInteger(text string) (string, error) {
	text = strings.TrimSpace(text)
	if digits := strings.TrimLeft(text, "+-"); len(digits) > 1 && digits[0] == '0' &&
		strings.ContainsAny(digits[1:2], "0123456789_") {
		return "", errors.New("a leading zero can mean octal: write the number in decimal, without it")
	}
	return text, nil
}

func cleanDuration(text string) (string, error) {
	d, err := ParseDuration(text)
	return d.String(), err
}

func cleanList(text string) (string, error) {
	text = strings.Join(setting.List(text), ",")
	if strings.ContainsAny(text, "\r\n") { // pflag would drop all lines but the first
		return "", errors.New("must be a comma-separated list, and a line break is no separator")
	}
	return text, nil
}

func checkNames(text string) (string, error) {
	clean, err := cleanList(text)
	if err == nil && clean != text {
		err = errors.New("an item begins or ends with white space, which would be part of the name: remove it")
	}
	return text, err
}

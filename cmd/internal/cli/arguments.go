package cli

import (
	"encoding/csv"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/fsm/api"
)

// CheckArguments makes a command validate its arguments against its usage line (Use), unless it has
// its own validator. NAME is required, [PREFIX] is optional, and [SESSION...] accepts any number.
func CheckArguments(command *cobra.Command) {
	if !command.Runnable() || command.Args != nil {
		return
	}
	command.Args = checkArguments
	if len(argumentWords(command)) == 0 {
		command.ValidArgsFunction = cobra.NoFileCompletions
	}
}

// argumentWords returns the positional arguments in the usage line.
func argumentWords(command *cobra.Command) (words []string) {
	isValue := false
	for _, word := range strings.Fields(command.Use)[1:] {
		name, isFlag := strings.CutPrefix(word, "--")
		if !isFlag && !isValue {
			words = append(words, word)
		}
		f := command.Flags().Lookup(name)
		isValue = isFlag && f != nil && f.NoOptDefVal == ""
	}
	return words
}

func checkArguments(command *cobra.Command, args []string) error {
	words := argumentWords(command)
	usage := strings.TrimSuffix(command.CommandPath(), command.Name()) + command.Use
	least, most := 0, len(words)
	for i, word := range words {
		if !strings.HasPrefix(word, "[") {
			least++
		} else if strings.HasSuffix(word, "...]") {
			most = math.MaxInt
		}
		if i < len(args) {
			if err := checkArgument(strings.Trim(word, "[]"), args[i]); err != nil {
				return err
			}
		}
	}
	switch {
	case len(args) < least:
		return Usagef("%s is missing: %s", strings.Join(words[len(args):least], " "), usage)
	case len(args) > most && command.HasSubCommands():
		return Usagef("unknown command %q for %s", args[most], command.CommandPath())
	case len(args) > most:
		return Usagef("unexpected argument %q: %s", args[most], usage)
	}
	return nil
}

// checkArgument validates an argument according to its name in the usage line.
func checkArgument(word, given string) error {
	if word == "NAME" && !api.ValidName(given) || word == "PREFIX" && !api.ValidText(given, api.NameSizeMax) {
		return Usagef("%s %q is not valid (%s)", word, given, api.LimitName)
	}
	return nil
}

// FlagError rewrites a pflag parse error for the user.
func FlagError(_ *cobra.Command, err error) error {
	if invalid, is := errors.AsType[*pflag.InvalidValueError](err); is {
		return ValueError("--"+invalid.GetFlag().Name, err)
	}
	return err
}

// ValueError rewrites an error from setting a flag to say which values the flag accepts. source is
// where the value came from, such as an environment variable. Our own flag types already say what
// they accept.
func ValueError(source string, err error) error {
	invalid, is := errors.AsType[*pflag.InvalidValueError](err)
	if !is {
		return err
	}
	cause := errors.Unwrap(err)
	number, ofNumber := errors.AsType[*strconv.NumError](cause)
	_, ofList := errors.AsType[*csv.ParseError](cause)
	switch {
	case ofNumber && errors.Is(number, strconv.ErrRange):
		cause = errors.New("the number is out of range")
	case ofNumber, ofList, strings.HasPrefix(cause.Error(), "time: "):
		cause = errors.New(accepts(invalid.GetFlag().Value.Type()))
	}
	return Usagef("%s %s: %w", source, invalid.GetValue(), cause)
}

// accepts describes the values that a pflag type accepts.
func accepts(kind string) string {
	switch {
	case kind == "duration":
		return "must be a duration, such as 30s or 5m"
	case kind == "bool":
		return "must be true or false"
	case kind == "stringSlice":
		return "must be a comma-separated list"
	case strings.HasPrefix(kind, "uint"):
		return "must be a non-negative integer"
	case strings.HasPrefix(kind, "int"):
		return "must be an integer"
	}
	return "must be a number"
}

package cli

import (
	"encoding/csv"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/fsm"
)

// CheckArguments makes a command check its arguments by its usage line (Use), unless it has a check of its own:
// NAME is required, [PREFIX] is optional, and [SESSION...] stands for any number.
func CheckArguments(command *cobra.Command) {
	if !command.Runnable() || command.Args != nil {
		return
	}
	command.Args = checkArguments
	if len(argumentWords(command)) == 0 {
		command.ValidArgsFunction = cobra.NoFileCompletions
	}
}

// argumentWords returns the words of the usage line that stand for arguments, without flags and their values.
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
		return Usagef("unknown command %q of %s", args[most], command.CommandPath())
	case len(args) > most:
		return Usagef("unexpected argument %q: %s", args[most], usage)
	}
	return nil
}

// checkArgument checks an argument by what the usage line calls it.
func checkArgument(word, given string) error {
	if word == "NAME" && !fsm.ValidName(given) || word == "PREFIX" && !fsm.ValidText(given, fsm.NameSizeMax) {
		return Usagef("%s %q is not valid (%s)", word, given, fsm.LimitName)
	}
	return nil
}

// FlagError explains an error that pflag returns for the command line.
func FlagError(_ *cobra.Command, err error) error {
	if invalid, is := errors.AsType[*pflag.InvalidValueError](err); is {
		return ValueError("--"+invalid.GetFlag().Name, err)
	}
	return err
}

// ValueError explains the error of setting a flag, whose value was found at source, such as a variable: it says which
// values the flag accepts. Flags of a type of ours say that themselves.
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

// accepts says which values a type of pflag accepts.
func accepts(kind string) string {
	switch {
	case kind == "duration":
		return "give a number and a unit, such as 30s or 5m"
	case kind == "bool":
		return "give true or false"
	case kind == "stringSlice":
		return "give a list, separated by commas"
	case strings.HasPrefix(kind, "uint"):
		return "give a whole number that is not negative"
	case strings.HasPrefix(kind, "int"):
		return "give a whole number"
	}
	return "give a number"
}

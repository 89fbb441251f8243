package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// In lockd hold deploy --until "$END", an unset variable yields an empty value. If that counted as
// no flag, the hold would never expire. So no command accepts one, unless empty has a meaning.
// An empty LOCKD_ variable still counts as unset.

// mayBeEmpty annotates the flags for which it has.
const mayBeEmpty = "may be empty"

// AllowEmpty says that the empty value of a flag has a meaning.
func AllowEmpty(flags *pflag.FlagSet, name string) {
	_ = flags.SetAnnotation(name, mayBeEmpty, []string{}) // fails only for an unknown flag
}

// NoValue returns the error for an empty setting. source is its flag, or its place in a file.
func NoValue(source string) error {
	return Usagef("%s has no value: check for an unset variable, or remove the setting", source)
}

// refuseEmptyFlags makes a command check its flags last thing before it runs.
func refuseEmptyFlags(command *cobra.Command) {
	prepare := command.PreRunE
	command.PreRunE = func(command *cobra.Command, args []string) error {
		var wrong []error
		if prepare != nil {
			wrong = append(wrong, prepare(command, args))
		}
		command.Flags().Visit(func(f *pflag.Flag) {
			if isEmpty(f.Value) && f.Annotations[mayBeEmpty] == nil {
				wrong = append(wrong, NoValue("--"+f.Name))
			}
		})
		return cmp.Or(wrong...)
	}
}

// isEmpty reports whether a string or a list is empty. Other types refuse that when they parse it.
// A list counts as a whole, so one of several --join flags can be empty, as in the Helm chart.
func isEmpty(value pflag.Value) bool {
	if list, isList := value.(pflag.SliceValue); isList {
		return !slices.ContainsFunc(list.GetSlice(), func(item string) bool { return item != "" })
	}
	return strings.HasPrefix(value.Type(), "string") && value.String() == ""
}

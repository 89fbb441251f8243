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

// refuseEmptyFlags makes a command check its flags as they were typed, before a settings file can
// fill in an empty one. It fails last thing before it runs, so that lockd hold notes the attempt.
func refuseEmptyFlags(command *cobra.Command) {
	accept, prepare := command.Args, command.PreRunE
	if accept == nil { // it only has subcommands
		return
	}
	var empty error
	command.Args = func(command *cobra.Command, args []string) error {
		empty = emptyFlag(command.Flags())
		if err := accept(command, args); err != nil {
			return cmp.Or(empty, err)
		}
		return nil
	}
	command.PreRunE = func(command *cobra.Command, args []string) (err error) {
		if prepare != nil {
			err = prepare(command, args)
		}
		return cmp.Or(empty, err)
	}
}

// emptyFlag returns the error for the first flag that was given no value and needs one, or nil.
func emptyFlag(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if isEmpty(f.Value) && f.Annotations[mayBeEmpty] == nil {
			err = cmp.Or(err, NoValue("--"+f.Name))
		}
	})
	return err
}

// isEmpty reports whether a string or a list is empty. Other types refuse that when they parse it.
// A list counts as a whole, so one of several --join flags can be empty, as in the Helm chart.
func isEmpty(value pflag.Value) bool {
	if list, isList := value.(pflag.SliceValue); isList {
		return !slices.ContainsFunc(list.GetSlice(), func(item string) bool { return item != "" })
	}
	return strings.HasPrefix(value.Type(), "string") && value.String() == ""
}

package cli

import (
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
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
		return Usagef("unknown command %s for %s", usertext.Quote(args[most]), command.CommandPath())
	case len(args) > most:
		return Usagef("unexpected argument %s: %s", usertext.Quote(args[most]), usage)
	}
	return nil
}

// checkArgument validates an argument according to its name in the usage line.
func checkArgument(word, value string) error {
	if word == "NAME" && !api.ValidName(value) || word == "PREFIX" && !api.ValidText(value, api.NameSizeMax) {
		return Usagef("%s %s is not valid (%s)", word, usertext.Quote(value), api.LimitName)
	}
	return nil
}

package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// Manual returns the hidden subcommand that prints the program's manual page, built from every
// command's help.
func Manual() *cobra.Command {
	return &cobra.Command{
		Use: "manual", Short: "Print the manual page", Hidden: true,
		RunE: func(command *cobra.Command, _ []string) error {
			out, root := command.OutOrStdout(), command.Root()
			fmt.Fprintf(out, ".TH %s 1 \"\" \"lockd %s\"\n.SH NAME\n%s \\- %s\n",
				strings.ToUpper(root.Name()), thisBuild().Version, roff(root.Name()), roff(strings.ToLower(root.Short)))
			fmt.Fprintln(out, ".SH DESCRIPTION")
			printHelp(out, root)
			Walk(root, func(one *cobra.Command) {
				if one.HasParent() && one.IsAvailableCommand() {
					fmt.Fprintf(out, ".SH %s\n", roff(one.CommandPath()))
					printHelp(out, one)
				}
			})
			return nil
		},
	}
}

func printHelp(out io.Writer, command *cobra.Command) {
	about := command.Long
	if about == "" {
		about = command.Short + "."
	}
	fmt.Fprintf(out, ".nf\n%s\n\n%s.fi\n", roff(about), roff(command.UsageString()))
}

// roff escapes text for troff, in which a line that begins with a dot or an apostrophe is a
// request.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		return `\&` + text
	}
	return text
}

package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/version"
)

// Version returns the subcommand that prints the program's version.
func Version() *cobra.Command {
	var asJSON bool
	command := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Example: `  lockd version
  lockd version --json | jq -r .version`,
		RunE: func(command *cobra.Command, _ []string) error {
			if asJSON {
				return WithExitCode(PrintJSON(command.OutOrStdout(), thisBuild()))
			}
			// as --version does
			_, err := fmt.Fprintf(command.OutOrStdout(), "%s version %s\n", command.Root().Name(), thisBuild())
			return WithExitCode(err)
		},
	}
	command.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	return command
}

// A build describes this program's source and target, as recorded by the go command.
type build struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"` // "" if it was not built in a repository
	Modified bool   `json:"modified,omitempty"`
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
}

func thisBuild() build {
	b := build{Version: version.Current(), Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func (b build) String() string {
	text := fmt.Sprintf("%s (%s %s/%s", b.Version, b.Go, b.OS, b.Arch)
	if b.Revision != "" {
		text += " " + b.Revision
	}
	if b.Modified {
		text += " modified"
	}
	return text + ")"
}

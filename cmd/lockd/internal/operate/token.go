package operate

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/transport/serving/access"
)

func newToken() *cobra.Command {
	return &cobra.Command{
		Use:   "token [FILE]",
		Short: "Generate a client token and its hash for the policy",
		Long: `Generate a random client token, and print it with its hash. Put the hash in the
policy (lockd serve --policy), and give the token to the client.

With FILE, the token is written there for --token-file, and only the hash is
printed. If FILE exists, its token is kept and its hash is printed.`,
		Example: `  lockd token app.token
  lockd ls --token-file app.token`,
		RunE: func(command *cobra.Command, args []string) error {
			if len(args) == 0 {
				token := access.NewToken()
				fmt.Fprintf(command.OutOrStdout(), "token   %s\nsha256  %s\n", token, access.HashToken(token))
				return nil
			}
			return cli.WithExitCode(tokenFile(args[0], command.OutOrStdout()))
		},
	}
}

// tokenFile prints the hash of the token in a file, creating the file if necessary.
func tokenFile(path string, stdout io.Writer) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(access.NewToken() + "\n")
		if err = errors.Join(err, f.Close()); err != nil {
			return errors.Join(err, os.Remove(path))
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	token := bytes.TrimSpace(text)
	if len(token) == 0 {
		return cli.Usagef("%s is empty: remove it, and a new token will be generated", path)
	}
	fmt.Fprintf(stdout, "sha256  %s\n", access.HashToken(string(token)))
	return nil
}

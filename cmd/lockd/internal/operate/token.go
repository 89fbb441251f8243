package operate

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/access"
)

func newToken() *cobra.Command {
	return &cobra.Command{
		Use:   "token [FILE]",
		Short: "Make a token for a client, and its hash for the policy",
		Long: `token makes a random token, by which a client is known, and prints it with its hash.
The hash goes into the file of lockd serve --policy, the token to the client.

With FILE, the token is written there, for --token-file, and only its hash is printed. If
the file exists, its token stays, and the hash is that of it.`,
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

// tokenFile prints the hash of the token in a file, which it makes if there is none.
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
		return cli.Usagef("%s is empty: remove it, and a token is made", path)
	}
	fmt.Fprintf(stdout, "sha256  %s\n", access.HashToken(string(token)))
	return nil
}

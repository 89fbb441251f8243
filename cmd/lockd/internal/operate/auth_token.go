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
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/transport/serving/access"
)

func newAuthToken() *cobra.Command {
	return &cobra.Command{
		Use:   "auth-token [FILE]",
		Short: "Generate an auth token and its hash for the policy",
		Long: `Generate a random auth token, and print it with its hash. Put the hash in the
policy (lockd serve --policy), and give the auth token to the client.

With FILE, the auth token is written there for --auth-token-file, and only the
hash is printed. If FILE exists, its auth token is kept.`,
		Example: `  lockd auth-token app.token
  lockd ls --auth-token-file app.token`,
		RunE: func(command *cobra.Command, args []string) error {
			if len(args) == 0 {
				authToken := access.NewAuthToken()
				fmt.Fprintf(command.OutOrStdout(), "auth-token  %s\nsha256      %s\n", authToken,
					access.HashAuthToken(authToken))
				return nil
			}
			return cli.WithExitCode(authTokenFile(args[0], command.OutOrStdout()))
		},
	}
}

// authTokenFile prints the hash of the auth token in a file, creating the file if necessary.
func authTokenFile(path string, stdout io.Writer) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(access.NewAuthToken() + "\n")
		if err = errors.Join(err, f.Close()); err != nil {
			return errors.Join(err, os.Remove(path))
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	text, err := setting.ReadText(path)
	if err != nil {
		return err
	}
	authToken := bytes.TrimSpace(text)
	if len(authToken) == 0 {
		return cli.Usagef("%s is empty: remove it, and a new auth token will be generated", path)
	}
	fmt.Fprintf(stdout, "sha256  %s\n", access.HashAuthToken(string(authToken)))
	return nil
}

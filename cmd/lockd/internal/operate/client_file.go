package operate

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
)

// A clientFile is the client configuration that lockd cert client writes.
type clientFile struct {
	endpoints []string // without any, no file is written
	path      string   // "" means in the certificate's directory
}

func (c *clientFile) add(command *cobra.Command) {
	command.Flags().StringSliceVar(&c.endpoints, "endpoints", nil,
		"also write a client configuration for the nodes at `HOST:PORT,...`")
	command.Flags().StringVar(&c.path, "config", "", "write that configuration to `FILE` (default: DIR/client.json)")
}

// around returns a saver that calls save, which returns the CA, certificate and key files, and then
// writes the configuration. It first checks the flags, since a second attempt could not overwrite
// the certificate.
func (c *clientFile) around(save saver) saver {
	if c.endpoints == nil && c.path == "" {
		return save
	}
	return func(dir string) ([]string, error) {
		path := cmp.Or(c.path, filepath.Join(dir, clientconfig.FileName))
		settings := clientconfig.Settings{Endpoints: c.endpoints}
		if _, err := settings.Format(); err != nil {
			return nil, cli.Usagef("--endpoints must list the nodes as HOST:PORT,..., such as 10.0.0.1:7600")
		}
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return nil, cli.Usagef("%s exists and will not be overwritten: use another directory", path)
		}
		files, err := save(dir)
		if err != nil {
			return nil, err
		}
		settings.CA = relative(path, files[0])
		settings.Cert, settings.Key = relative(path, files[1]), relative(path, files[2])
		text, err := settings.Format()
		if err == nil {
			err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644))
		}
		return append(files, path), cli.WithExitCode(err)
	}
}

// relative returns a file's name for the configuration at path. It is relative if the file is below
// the configuration's directory, so that the directory can be copied, and otherwise absolute.
func relative(path, file string) string {
	dir, _ := filepath.Abs(filepath.Dir(path)) // the files were just written, so the working directory exists
	file, _ = filepath.Abs(file)
	if below, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(below) {
		return filepath.ToSlash(below)
	}
	return file
}

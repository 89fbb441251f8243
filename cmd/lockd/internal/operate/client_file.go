package operate

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/setting"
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

// around returns a saver that calls save, and then writes the configuration unless it is there
// already. It first checks the flags, since a second attempt might not replace the certificate.
func (c *clientFile) around(save saver) saver {
	if c.endpoints == nil && c.path == "" {
		return save
	}
	return func(dir string) ([]string, error) {
		path := cmp.Or(c.path, filepath.Join(dir, clientconfig.FileName))
		in := certdir.FilesIn(dir)
		settings := clientconfig.Settings{
			Endpoints: c.endpoints, CA: relative(path, in.CA), Cert: relative(path, in.Cert), Key: relative(path, in.Key),
		}
		text, err := settings.Format()
		if err != nil || c.endpoints == nil {
			return nil, cli.Usagef("--endpoints must list the nodes as HOST:PORT,..., such as 10.0.0.1:7600")
		}
		old, _ := setting.ReadFile(path) // any other file is rejected below
		isThere := bytes.Equal(old, text)
		if _, err := os.Lstat(path); !isThere && !errors.Is(err, fs.ErrNotExist) {
			return nil, cli.Usagef("%s exists and will not be overwritten: use another directory", path)
		}
		files, err := save(dir)
		if err != nil {
			return nil, err
		}
		if !isThere {
			err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644))
		}
		return append(files, path), cli.WithExitCode(err)
	}
}

// relative returns a file's name for the configuration at path. It is relative if the file is below
// the configuration's directory, so that the directory can be copied, and otherwise absolute.
func relative(path, file string) string {
	dir, _ := filepath.Abs(filepath.Dir(path)) // without a working directory, saving fails too
	file, _ = filepath.Abs(file)
	if below, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(below) {
		return filepath.ToSlash(below)
	}
	return file
}

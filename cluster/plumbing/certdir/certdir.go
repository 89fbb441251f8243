// Package certdir stores certificates and keys in a directory, as `lockd cert` does.
package certdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// File names within a directory. The CA key has a distinct name, so that it is not mistaken for a
// node key.
const (
	fileCA    = "ca.pem"
	fileCAKey = "ca-key.pem"
	fileCert  = "cert.pem"
	fileKey   = "key.pem"
)

// SaveCA writes the CA's certificate and key to a directory, creating it if necessary, and returns
// the file names. If any credential file already exists there, it writes nothing. The key is
// readable only by its owner.
func SaveCA(dir string, a *pki.CA) (certs.Files, error) {
	f := certs.Files{CA: filepath.Join(dir, fileCA), Key: filepath.Join(dir, fileCAKey)}
	return f, saveAll(dir, map[string][]byte{f.CA: a.Cert}, f.Key, a.Key)
}

// FilesIn returns the names of a node's or a client's files in a directory.
func FilesIn(dir string) certs.Files {
	return certs.Files{
		CA: filepath.Join(dir, fileCA), Cert: filepath.Join(dir, fileCert), Key: filepath.Join(dir, fileKey),
	}
}

// Save writes the certificate, its key and the issuing CA's certificate to a directory, like
// SaveCA.
func Save(dir string, p pki.Pair, by *pki.CA) (certs.Files, error) {
	f := FilesIn(dir)
	return f, saveAll(dir, map[string][]byte{f.CA: by.Cert, f.Cert: p.Cert}, f.Key, p.Key)
}

func saveAll(dir string, public map[string][]byte, keyFile string, key []byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, name := range []string{fileCA, fileCAKey, fileCert, fileKey} {
		path := filepath.Join(dir, name)
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s exists and will not be overwritten: use another directory", path)
		}
	}
	err := saveNew(keyFile, key, 0o600)
	for path, text := range public {
		err = errors.Join(err, saveNew(path, text, 0o644))
	}
	return err
}

func saveNew(path string, text []byte, mode fs.FileMode) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Close())
}

// OpenCA loads the files that SaveCA wrote to a directory.
func OpenCA(dir string) (*pki.CA, error) {
	cert, err := setting.ReadText(filepath.Join(dir, fileCA))
	if errors.Is(err, syscall.ENOTDIR) {
		return nil, fmt.Errorf("%s is a file: specify the directory with %s and %s", dir, fileCA, fileCAKey)
	}
	if err != nil {
		return nil, err
	}
	key, err := setting.ReadText(filepath.Join(dir, fileCAKey))
	if err != nil {
		return nil, err
	}
	a, err := pki.ParseCA(pki.Pair{Cert: cert, Key: key})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return a, nil
}

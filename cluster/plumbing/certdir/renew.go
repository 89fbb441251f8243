package certdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// Renew is Save for a client of a fleet, which trusts the given CAs. If the directory has files for
// the same name and rights, it replaces them, and keeps their owners and permissions.
//
// A client can read the directory meanwhile. It never sees a part of a file. Between two renames it
// can see a key that does not match the certificate, and then keeps using its earlier files.
// Reusing the key would avoid that, but a stolen one would then survive a rotation.
func Renew(dir string, p pki.Pair, trusted []byte) (certs.Files, error) {
	f := FilesIn(dir)
	old, err := setting.ReadFile(f.Cert)
	if err != nil {
		return f, saveAll(dir, map[string][]byte{f.CA: trusted, f.Cert: p.Cert}, f.Key, p.Key)
	}
	if err := checkSameClient(old, p.Cert); err != nil {
		return f, fmt.Errorf("%s will not be overwritten, because %w: use another directory", f.Cert, err)
	}
	// All are written before any is renamed, so that a full disk changes nothing.
	paths := []string{f.CA, f.Key, f.Cert}
	var staged []string
	for i, text := range [][]byte{trusted, p.Key, p.Cert} {
		name, err := stage(paths[i], text)
		if err != nil {
			return f, err
		}
		defer os.Remove(name) // fails once it is renamed
		staged = append(staged, name)
	}
	for i, name := range staged {
		if err := os.Rename(name, paths[i]); err != nil {
			return f, err
		}
	}
	return f, durable.SyncDirectory(dir)
}

// checkSameClient returns an error unless a certificate merely renews an old one. A forgotten flag
// must not give a running client other rights, or a name under which its session is not its own.
func checkSameClient(oldText, newText []byte) error {
	old, oldErr := pki.ParseCertificates(oldText)
	renewed, err := pki.ParseCertificates(newText)
	switch {
	case err != nil:
		return err
	case oldErr != nil || !pki.IsFromFleet(old[0]):
		return errors.New("it is not from a fleet key")
	case old[0].Subject.CommonName != renewed[0].Subject.CommonName,
		!slices.Equal(pki.Limits(old[0]), pki.Limits(renewed[0])):
		return fmt.Errorf("it is for --name %s --rights %s",
			old[0].Subject.CommonName, strings.Join(pki.Limits(old[0]), ","))
	}
	return nil
}

// stage writes the next version of a file next to it, and returns its name.
func stage(path string, text []byte) (name string, err error) {
	old, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !old.Mode().IsRegular() {
		return "", fmt.Errorf("%s is missing, or not a regular file: use another directory", path)
	}
	if err != nil {
		return "", err
	}
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp")
	if err != nil {
		return "", err
	}
	_, err = file.Write(text)
	if err = cmp.Or(err, keepOwner(file, old), file.Chmod(old.Mode().Perm()), file.Sync(), file.Close()); err != nil {
		_ = os.Remove(file.Name())
		return "", err
	}
	return file.Name(), nil
}

//go:build !unix

package certdir

import (
	"io/fs"
	"os"
)

// keepOwner does nothing: a new file gets its directory's access rules.
func keepOwner(*os.File, fs.FileInfo) error { return nil }

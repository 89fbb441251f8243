package fsm

import (
	"errors"
	"fmt"
)

// FormatVersion is the single version of everything that nodes store or send to each other: data
// directory, log, snapshots, backups and inter-node streams. Each format carries it as one byte or
// number at a fixed position, and readers check it before they decode anything else.
//
// A build reads only its own version. Compatible changes use a feature level instead: see Level.
const FormatVersion = 12

// ErrFormat is wrapped by the errors of all readers if the data has a different FormatVersion. The
// data is not corrupt: the build that wrote it can read it.
var ErrFormat = errors.New("written by another build of lockd")

// CheckFormat returns an error that wraps ErrFormat unless found is FormatVersion. Callers add what
// to do about it.
func CheckFormat(found uint64) error {
	if found == FormatVersion {
		return nil
	}
	return fmt.Errorf("%w: format version %d, but this build reads only version %d", ErrFormat, found, FormatVersion)
}

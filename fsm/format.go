package fsm

import (
	"errors"
	"fmt"
)

// FormatVersion is the one version of everything that nodes store or send to each other: data directory, log,
// snapshots, backups, and streams between nodes. Each of them has it where every build looks for it, and readers
// check it before they decode anything else.
//
// Until the first release, any change of an encoding, or of what the state machine makes of the same log, increases it,
// and a build reads its own version only. It is encoded in one byte. Versions 1 to 5 were those of single formats.
const FormatVersion = 11

// ErrFormat is wrapped by the errors of all readers if data has another FormatVersion. It is not damaged: the build
// that wrote it can read it.
var ErrFormat = errors.New("written by another build of lockd")

// CheckFormat returns an error that wraps ErrFormat unless found is FormatVersion. Callers add what to do.
func CheckFormat(found uint64) error {
	switch {
	case found < FormatVersion:
		return fmt.Errorf("%w: format version %d is from an earlier pre-release build, and this build reads only version %d",
			ErrFormat, found, FormatVersion)
	case found > FormatVersion:
		return fmt.Errorf("%w: format version %d is from a later build, and this build reads only version %d",
			ErrFormat, found, FormatVersion)
	}
	return nil
}

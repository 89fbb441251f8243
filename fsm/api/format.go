package api

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// FormatVersion is the single version of everything that lockd stores or sends in its own
// encodings: data directories, backups, local:// directories, streams between nodes, and the Go
// client's commands. A reader checks it before it decodes anything else, and accepts only its own.
//
// It is frozen: a change of format uses a feature level instead. See LevelFirst.
const FormatVersion = FormatNumber | formatHash<<8

const (
	// FormatNumber is the low byte of FormatVersion. A log entry carries only this byte.
	FormatNumber = 1
	// formatHash is the other three bytes.
	formatHash = 0x3c71d6
	// FormatSize is the size of the encoded FormatVersion.
	FormatSize = 4
)

// ErrFormat is wrapped by the errors of all readers if the data has a different FormatVersion. The
// data is not corrupt: the build that wrote it can read it.
var ErrFormat = errors.New("another build of lockd")

// AppendFormat appends FormatVersion to b as a little-endian u32.
func AppendFormat(b []byte) []byte { return binary.LittleEndian.AppendUint32(b, FormatVersion) }

// CheckEncodedFormat is CheckFormat for the version at the start of b. Missing bytes count as zero.
func CheckEncodedFormat(b []byte) error {
	var version [FormatSize]byte
	copy(version[:], b)
	return CheckFormat(uint64(binary.LittleEndian.Uint32(version[:])))
}

// CheckFormat returns an error that wraps ErrFormat unless found is FormatVersion. Callers add what
// to do about it.
func CheckFormat(found uint64) error {
	if found == FormatVersion {
		return nil
	}
	return fmt.Errorf("from %w: format version %s, but this build has %s",
		ErrFormat, FormatName(found), FormatName(FormatVersion))
}

// FormatName returns a format version as messages and documents write it, such as "1-3c71d6".
func FormatName(version uint64) string {
	switch number := byte(version); number {
	case 0:
		return "unknown"
	case FormatNumber:
		return fmt.Sprintf("%d-%06x", number, version>>8)
	default: // the number decides what follows it
		return fmt.Sprint(number)
	}
}

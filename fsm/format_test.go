package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/assert"
)

// TestOtherFormats: another build's entry or snapshot is rejected by its version, whatever follows,
// and never as corrupt.
func TestOtherFormats(t *testing.T) {
	for _, version := range []byte{FormatVersion - 1, FormatVersion + 1} {
		check := func(what string, err error) {
			if !errors.Is(err, ErrFormat) || errors.Is(err, api.ErrCorrupt) ||
				!strings.Contains(err.Error(), fmt.Sprintf("format version %d,", version)) {
				t.Errorf("%s of format version %d: %v", what, version, err)
			}
		}
		entry := encodeEntry(&Entry{Commands: []api.Command{{Op: api.OpRead}}})
		entry[1], entry[len(entry)-5] = version, 0xFF
		check("entry", DecodeEntry(fixChecksum(entry), new(Entry)))
		_, err := Restore(bytes.NewReader(append([]byte(snapshotMagic), version)))
		check("snapshot", err)
	}
	assert.NoError(t, CheckFormat(FormatVersion))
}

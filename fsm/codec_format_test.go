package fsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestOtherFormats: another build's entry or snapshot is rejected by its version, whatever follows,
// and never as corrupt.
func TestOtherFormats(t *testing.T) {
	check := func(what, version string, err error) {
		if !errors.Is(err, api.ErrFormat) || errors.Is(err, api.ErrCorrupt) ||
			!strings.Contains(err.Error(), "format version "+version+",") {
			t.Errorf("%s: %v, want a refusal of format version %s", what, err, version)
		}
	}
	entry := encodeEntry(&Entry{Commands: []api.Command{{Op: api.OpRead}}})
	entry[1], entry[len(entry)-5] = 99, 0xFF
	check("entry", "99", DecodeEntry(fixChecksum(entry), new(Entry)))
	for version, encoded := range map[string]string{
		"99":                                    "\x63abc",
		fmt.Sprint(api.FormatNumber, "-636261"): string(rune(api.FormatNumber)) + "abc",
	} {
		_, err := Restore(strings.NewReader(snapshotMagic + encoded))
		check("snapshot", version, err)
	}
	assert.NoError(t, api.CheckEncodedFormat(api.AppendFormat(nil)))
}

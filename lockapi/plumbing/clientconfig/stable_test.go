package clientconfig

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/golden"
)

// A key counts if the error for an unknown key lists it, and does not get that error itself.
func TestStableKeys(t *testing.T) {
	golden.Names(t, "client-configuration", func(w io.Writer) {
		for key := range strings.FieldsSeq(strings.ReplaceAll(keyList, ",", "")) {
			if err := new(Settings).set(key, nil); !strings.HasPrefix(fmt.Sprint(err), "unknown key") {
				fmt.Fprintln(w, key)
			}
		}
	})
}

package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// An identity cannot evict other identities' scripts by filling or clearing the library.
func TestLibraryKeepsScriptsOfOthers(t *testing.T) {
	var l Library
	add := func(identity, text string) string {
		s, err := l.Add(identity, text)
		require.NoError(t, err)
		return s.Sum
	}
	lock, both := add("anna", "return 1"), add("anna", "return 2")
	if _, found := l.Find("ben", both); !found {
		t.Error("ben cannot use a script of anna")
	}
	first := add("mallory", "return 3")
	for i := range 2 * cacheSizeMax / textMax {
		add("mallory", fmt.Sprint(i, strings.Repeat(" ", textMax-10)))
	}
	if _, found := l.Find("mallory", first); found || l.size > cacheSizeMax {
		t.Errorf("%d bytes are kept", l.size)
	}
	l.Clear("mallory")
	if _, found := l.Find("anna", lock); !found {
		t.Error("the script of anna is gone")
	}
	l.Clear("anna")
	if _, found := l.Find("anna", lock); found {
		t.Error("anna cannot clear her own scripts")
	}
	if _, found := l.Find("ben", both); !found || len(l.order) != 1 || l.size != l.sizes[""] || len(l.sizes) != 1 {
		t.Errorf("got %+v; want only the shared script, without an owner", &l)
	}
}

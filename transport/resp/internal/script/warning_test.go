//go:build linux

package script_test

import (
	"crypto/sha1"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// The log names the owner of a stopped script once, even if it uses new connections.
func TestStoppedScriptIsLogged(t *testing.T) {
	kit.Large(t)
	const text = "while true do local secret end"
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	r := script.NewRunner(script.Options{Start: script.Self, Logger: logger})
	identities := []string{"a", "a", "b"}
	for _, identity := range identities {
		c := newClient(r)
		c.identity = identity
		c.eval(t.Context(), text, nil, "secret")
	}
	r.Close()
	for _, identity := range identities {
		want := fmt.Sprintf("identity=%s sha=%x limit=time\n", identity, sha1.Sum([]byte(text)))
		if got := log.String(); strings.Count(got, want) != 1 || strings.Contains(got, "secret") {
			t.Errorf("want %q once, and no secret, in:\n%s", want, got)
		}
	}
}

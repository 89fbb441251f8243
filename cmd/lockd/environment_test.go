package main

import (
	"io"
	"strings"
	"testing"
)

// run is built without the other subcommands, but must still know their variables.
func TestRunWarnsOnlyOfUnknownVariables(t *testing.T) {
	t.Setenv("LOCKD_NODE_ID", "n1")
	t.Setenv("LOCKD_TYPO", "1")
	var stderr strings.Builder
	execute([]string{"run", "--ttl=1ms", "x", "--", "true"}, io.Discard, &stderr)
	if said := stderr.String(); !strings.Contains(said, "LOCKD_TYPO is set") || strings.Contains(said, "LOCKD_NODE_ID") {
		t.Errorf("got %q, want a warning about LOCKD_TYPO only", said)
	}
}

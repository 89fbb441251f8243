package storage

import (
	"flag"
	"testing"
)

func TestMain(m *testing.M) {
	// Each of rapid's checks creates two logs, and waits for dozens of fsyncs.
	_ = flag.Set("rapid.checks", "40") // never fails; the command line overrides it
	m.Run()
}

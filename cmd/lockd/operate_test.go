package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
)

// When an operator command fails, the error says what to do next.
func TestOperatorErrorHints(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	data := t.TempDir()
	_, lines := lockd(t, "serve", "--node-id", "a", "--data-dir", data, "--listen", "127.0.0.1:0",
		"--bootstrap-expect", "1", "--bootstrap-wait=1ms")
	endpoint := awaitLine(t, lines, "ready node=a listen=")
	file := filepath.Join(t.TempDir(), "backup")
	run := func(line string) ([]byte, error) {
		cmd := exec.Command("lockd", append(strings.Fields(line), "--endpoints", endpoint)...)
		cmd.Env = append(os.Environ(), "LOCKD_DATA_DIR=elsewhere") // applies to a node, not to snapshot save
		return cmd.CombinedOutput()
	}
	if out, err := run("snapshot save " + file); err != nil {
		t.Fatalf("%v: got %s; want no error", err, out)
	}
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("a file that is not a backup"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ command, says string }{
		{"snapshot save " + key, "is not a lockd backup"},
		{"snapshot save " + data, "is not a regular file"},
		{"members add b 127.0.0.1:1 --timeout 5s", "nothing was changed"},
		{"snapshot restore " + file + " --min-token 9223372036854775807", "must be at most"},
		{"snapshot restore --no-backup " + file, "cannot be used with a FILE"},
		{"snapshot save --data-dir " + data + " " + file, "its node is running"},
	} {
		if out, err := run(c.command); err == nil || !strings.Contains(string(out), c.says) {
			t.Errorf("%s: got %v: %s; want a text with %q", c.command, err, out, c.says)
		}
	}
}

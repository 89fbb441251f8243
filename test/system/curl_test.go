//go:build root

package system

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// curl posts JSON and returns the HTTP status and the response. It retries a request that a stalled
// node rejected as late, as clients must.
func curl(t *testing.T, n *node, path, body string, headers ...string) (status string, answer map[string]any) {
	t.Helper()
	retryLate(t, func() string {
		status, answer = curlOnce(t, n, path, body, headers...)
		return fmt.Sprint(answer)
	})
	return status, answer
}

func curlOnce(t *testing.T, n *node, path, body string, headers ...string) (status string, answer map[string]any) {
	t.Helper()
	out, err := exec.Command("curl", curlArgs(n, path, body, headers...)...).Output()
	if err != nil {
		t.Fatalf("curl %s: %v", path, err)
	}
	text, status, _ := strings.Cut(string(out), "\n#")
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		t.Fatalf("curl %s returns %q: %v", path, out, err)
	}
	return status, answer
}

func curlArgs(n *node, path, body string, headers ...string) []string {
	args := []string{"-sS", "-w", "\n#%{http_code}", "-H", "Content-Type: application/json", "-d", body}
	for _, h := range headers {
		args = append(args, "-H", h)
	}
	return append(args, "http://"+n.Address+path)
}

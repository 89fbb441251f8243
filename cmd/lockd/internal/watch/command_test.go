package watch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

func TestCommand(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("Lockd-Applied-Index", "7")
		w.Header().Set("Lockd-Machine-Time-Ms", fmt.Sprint((72 * time.Hour).Milliseconds()))
		switch prefix := r.FormValue("prefix"); prefix {
		case "secret":
			http.Error(w, `{"error":"no right","code":"forbidden"}`, http.StatusForbidden)
		case "foreign":
			http.NotFound(w, r)
		default:
			fmt.Fprintf(w, "data: {\"kind\":\"ended\",\"label\":\"w\",\"name\":%q}\n\n", prefix)
		}
	}))
	defer node.Close()
	for line, want := range map[string]string{
		"a&b+":        `^1 .* a&b\+: released by w\n`,
		"--after 7 a": `^1 \d{4}-\d\d-\d\d \S+ a: released`,
		"--after 8":   `^64 .*the last index is 7`,
		"secret":      `^77 .*no right`,
		"foreign":     `^69 `,
	} {
		seen := &until{lines: 1}
		command := Command()
		command.SetArgs(strings.Fields(line + " --endpoints " + node.Listener.Addr().String()))
		command.SetOut(seen)
		command.SilenceErrors, command.SilenceUsage = true, true
		err := command.ExecuteContext(t.Context())
		if got := fmt.Sprintf("%d %s%v", cli.ExitCode(err), seen.text, err); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

package web

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

func TestStableRoutes(t *testing.T) {
	unstable := []string{showOverview, "POST /v1/locks/{name}/ask", "GET /ui/{file}"}
	golden.Names(t, "http-routes", func(w io.Writer) {
		for _, to := range routes() {
			if slices.Contains(unstable, to.action) {
				continue
			}
			fmt.Fprintln(w, to.action)
			for _, parameter := range regexp.MustCompile(`[?&](\w+=)`).FindAllStringSubmatch(to.help, -1) {
				fmt.Fprintln(w, to.action+"?"+parameter[1])
			}
		}
	})
}

func TestStableErrorCodes(t *testing.T) {
	golden.Names(t, "error-codes", func(w io.Writer) {
		for status := 400; status < 600; status++ {
			fmt.Fprintln(w, defaultCode(status))
		}
		for status := api.StatusOK; !strings.HasPrefix(status.String(), "status "); status++ {
			fmt.Fprintln(w, status)
		}
		fmt.Fprintln(w, statusRetry)
		// The other codes are constants, or are written where they are used.
		for _, code := range findInSource(t, "*.go", `(?:\tcode[A-Z]\w+ += |httpError\{http\.\w+, )"(\w+)"`) {
			fmt.Fprintln(w, code)
		}
	})
}

// findInSource returns what the pattern's group matches in this package's files, except tests.
func findInSource(t *testing.T, glob, pattern string) (found []string) {
	files, err := filepath.Glob(glob)
	require.NoError(t, err)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			found = append(found, string(match[1]))
		}
	}
	return found
}

// Most commands print these documents too.
func TestStableJSON(t *testing.T) {
	unstable := []string{"condition"}
	var fields strings.Builder
	for name, document := range map[string]any{
		"acquire request": acquireRequest{}, "grant request": grantRequest{}, "grant": grantResponse{},
		"detach request": detachRequest{}, "detached": detachResponse{},
		"resume request": resumeRequest{}, "resumed": resumeResponse{},
		"session request": sessionRequest{}, "session": sessionResponse{}, "error": errorBody{},
		"renew request": renewRequest{}, "renewal": renewResponse{},
		"lock": jsondoc.Lock{}, "value": jsondoc.Stored{}, "job": jsondoc.Job{}, "event": jsondoc.Event{},
		"hold request": jsondoc.HoldRequest{}, "free request": jsondoc.FreeRequest{},
		"revoke request": jsondoc.Revoke{}, "revoked": admin.Forced{},
		"sessions": jsondoc.Clients{}, "ended": jsondoc.Ended{},
		"status": admin.Status{}, "findings": diagnose.FindingsResponse{}, "ok to stop": admin.StopVerdict{},
		"members request": jsondoc.MemberChange{}, "progress": jsondoc.Progress{},
		"finalize request": jsondoc.Finalize{}, "upgrade": admin.Upgrade{},
		"restored":        jsondoc.Restored{},
		"recover request": admin.Recovery{}, "recovery plan": admin.RecoveryPlan{},
	} {
		golden.FieldsExcept(&fields, strings.ReplaceAll(name, " ", "-"), document, unstable...)
	}
	golden.Names(t, "json-http", func(w io.Writer) {
		fmt.Fprint(w, fields.String())
		for _, list := range []string{"locks", "jobs", "members"} { // their outer objects have no type
			for _, key := range findInSource(t, list+".go", `[{,]\\?"(\w+)\\?":`) {
				fmt.Fprintln(w, list+"."+key)
			}
		}
	})
	golden.Names(t, "json-client-protocol", func(w io.Writer) {
		golden.Fields(w, "open", openRequest{})
		golden.Fields(w, "request", streamRequest{})
		golden.Fields(w, "message", streamMessage{})
	})
}

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

func TestCurrentPipeline(t *testing.T) {
	for variables, want := range map[string][2]string{
		"CI=true": {},
		"GITHUB_RUN_ID=7 GITHUB_SERVER_URL=https://g GITHUB_REPOSITORY=o/r GITHUB_ACTOR=anna": {
			"anna", "https://g/o/r/actions/runs/7",
		},
		"GITLAB_CI=true GITLAB_USER_LOGIN=anna CI_PIPELINE_URL=u":           {"anna", "u"},
		"BUILDKITE=true BUILDKITE_BUILD_CREATOR=anna BUILDKITE_BUILD_URL=u": {"anna", "u"},
		"CIRCLECI=true CIRCLE_USERNAME=anna CIRCLE_BUILD_URL=u":             {"anna", "u"},
		"BUILD_TAG=jenkins-a-7 BUILD_URL=u BUILD_USER_ID=anna":              {"anna", "u"},
		"BUILD_TAG=jenkins-a-7": {"", "jenkins-a-7"},
	} {
		env := map[string]string{}
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}
		got := currentPipeline(func(name string) string { return env[name] })
		if want != [2]string{got.actor, got.url} {
			t.Errorf("%s: got %+v, want %+v", variables, got, want)
		}
	}
}

// Each of these variables can be all that distinguishes two jobs of one run.
func TestSavedKeyBelongsToOneJob(t *testing.T) {
	systems := map[string]string{
		"GITHUB_RUN_ID": "GITHUB_JOB RUNNER_NAME GITHUB_RUN_ATTEMPT",
		"GITLAB_CI":     "CI_JOB_ID",
		"BUILDKITE":     "BUILDKITE_JOB_ID",
		"CIRCLECI":      "CIRCLE_BUILD_URL CIRCLE_NODE_INDEX",
		"BUILD_TAG":     "NODE_NAME EXECUTOR_NUMBER STAGE_NAME",
	}
	for system := range systems {
		t.Setenv(system, "")
	}
	for system, variables := range systems {
		for variable := range strings.FieldsSeq(variables) {
			t.Run(variable, func(t *testing.T) {
				var r Requester
				t.Setenv("XDG_STATE_HOME", t.TempDir())
				t.Setenv(system, "7")
				t.Setenv(variable, "1")
				require.NoError(t, r.SaveKey("x", "k"))
				require.Equal(t, "k", r.keyring().find("x", api.HashHoldKey("k")))
				t.Setenv(variable, "2")
				require.Empty(t, r.keyring().find("x", api.HashHoldKey("k")))
			})
		}
	}
}

// A saved key is found only in its own scope, and old ones do not pile up.
func TestKeyring(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	mine, hash := keyring{scope: "pipeline 1"}, api.HashHoldKey("k")
	require.NoError(t, mine.save("x", "k"))
	require.NoError(t, mine.save("sibling", "k"))
	mine.remove("sibling", "k")
	if mine.find("x", hash) != "k" || (keyring{scope: "pipeline 2"}).find("x", hash) != "" ||
		mine.find("x", "../x") != "" {
		t.Error("the key is not found, or is found by another pipeline or hash")
	}
	path, err := keyPath(mine.scope, "x", hash)
	require.NoError(t, err)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v; want mode 0600", info, err)
	}
	require.NoError(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
	require.NoError(t, mine.save("x", "newer"))
	removeOldest(filepath.Dir(path), 1)
	if mine.find("x", hash) != "" || mine.find("x", api.HashHoldKey("newer")) == "" {
		t.Error("the wrong key was removed")
	}
}

func TestParseUntil(t *testing.T) {
	zone := time.FixedZone("", 3600)
	now := time.Date(2026, 12, 31, 14, 2, 30, 0, zone)
	for text, want := range map[string]string{
		"16:00": "2026-12-31 16:00", "14:02": "2027-01-01 14:02", "9:00": "2027-01-01 09:00",
		"2027-01-04 08:00": "2027-01-04 08:00", "2027-01-04T08:00:00Z": "2027-01-04 09:00",
		"2026-12-31 14:00": "must be in the future", "25:00": "must be a time", "2h": "must be a time",
	} {
		at, err := ParseUntil(text, now)
		got := at.In(zone).Format(time.DateTime)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

// A request hears about the client that is in its way, and not about one that would admit it.
func TestBlocker(t *testing.T) {
	now := time.Date(2026, 12, 31, 14, 2, 0, 0, time.UTC)
	note := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna"}
	freeze := api.HolderView{Owner: note.String(), Mode: api.Exclusive, Expires: api.KeyTTLMax}
	guest := api.HolderView{Session: 1, Label: "h/1/deploy", Owner: admin.RunOwner("anna", "fix"), Mode: api.Exclusive}
	noted := func(who string) []api.HolderView {
		owner := admin.NotedOwner("~1.7", who, "fix")
		return []api.HolderView{{Session: 1, Label: "app", Owner: owner, Mode: api.Exclusive}}
	}
	reader := api.HolderView{Session: 1, Label: "reader", Mode: api.Shared}
	permit := api.HolderView{Session: 1, Label: "worker", Mode: api.Counted, Permits: 1}
	waiters := []api.WaiterView{{Session: 2, Label: "next", Owner: "~1.1", Mode: api.Exclusive}}
	exclusive, shared := api.LockSpec{Mode: api.Exclusive}, api.LockSpec{Mode: api.Shared}
	permits := func(n api.Permits) api.LockSpec { return api.LockSpec{Mode: api.Counted, Permits: n, Limit: 2} }
	for _, c := range []struct {
		holders   []api.HolderView
		spec      api.LockSpec
		key, want string
	}{
		{[]api.HolderView{reader}, shared, "", "a writer is ahead in the queue: next, waiting since 14:02"},
		{[]api.HolderView{reader}, exclusive, "", "held by reader since 14:02"},
		{[]api.HolderView{permit}, permits(1), "", "another client is ahead in the queue: next, waiting since 14:02"},
		{[]api.HolderView{permit}, permits(2), "", "held by worker since 14:02"},
		{[]api.HolderView{freeze, guest}, exclusive, "other", "held by anna since 14:02"},
		{[]api.HolderView{freeze, guest}, exclusive, "k", "held by h/1/deploy for anna since 14:02: fix"},
		{[]api.HolderView{freeze}, exclusive, "k", ""},
		{[]api.HolderView{freeze, permit}, permits(1), "k", "held by worker since 14:02"},
		{noted("anna"), exclusive, "", "held by app for anna since 14:02: fix"},
		{noted(""), exclusive, "", "held by app since 14:02: fix"},
	} {
		view := api.LockView{Limit: 2, Holders: c.holders, Waiters: waiters}
		for _, h := range c.holders {
			view.PermitsHeld += h.Permits
		}
		if got := Blocker(&view, c.spec, c.key, now); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// A run's name and reason survive in a valid owner, however long they are.
func TestRunOwner(t *testing.T) {
	for _, who := range []string{"anna", "a: b", strings.Repeat("é", 100)} {
		owner := admin.RunOwner(who, "https://ci/7: "+strings.Repeat("é", 100))
		n, _ := admin.NoteOf(&api.HolderView{Label: "h/1/x", Owner: owner})
		if !api.ValidText(owner, api.OwnerSizeMax) || !strings.HasPrefix(n.Why(), "https://ci/7: é") {
			t.Errorf("%q: got %+v; want a valid owner that keeps the reason", owner, n)
		}
	}
}

func TestLongNoteIsRefused(t *testing.T) {
	longest := strings.Repeat("n", 64<<10)
	require.NoError(t, (&Requester{who: longest, why: longest}).Check())
	require.ErrorContains(t, (&Requester{who: longest + "n"}).Check(), "at most 65536 bytes")
	require.ErrorContains(t, (&Requester{why: longest + "n"}).Check(), "at most 65536 bytes")
}

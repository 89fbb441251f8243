package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// configured returns the service that a command line and the environment select.
func configured(t *testing.T, line string) *Service {
	t.Helper()
	s, command := new(Service), new(cobra.Command)
	s.AddFlags(command)
	require.NoError(t, command.ParseFlags(strings.Fields(line)))
	require.NoError(t, Configure(command.Flags()))
	return s
}

// A nested command uses the same service and credentials, from any directory.
func TestInherit(t *testing.T) {
	t.Chdir("/")
	for _, c := range []struct{ line, config, before, want string }{
		{"", "", "LOCKD_BACKEND=b X=1", "LOCKD_BACKEND=b X=1"},
		{"--backend n", "", "LOCKD_BACKEND=b LOCKD_ENDPOINTS=e X=1", "X=1 LOCKD_BACKEND=n"},
		{"--endpoints a:1,b:1", "", "LOCKD_BACKEND=b LOCKD_ENDPOINTS=e", "LOCKD_ENDPOINTS=a:1,b:1"},
		{"--ca a --cert c --key k", "", "LOCKD_CAT=1", "LOCKD_CAT=1 LOCKD_CA=/a LOCKD_CERT=/c LOCKD_KEY=/k"},
		{"--auth-token-file t", "", "", "LOCKD_AUTH_TOKEN_FILE=/t"},
		{"--endpoints-only=false", "", "LOCKD_ENDPOINTS_ONLY=1", "LOCKD_ENDPOINTS_ONLY=false"},
		{"", "f", "LOCKD_CONFIG=f", "LOCKD_CONFIG=/f"},
		{"--config g", "f", "LOCKD_CONFIG=f", "LOCKD_CONFIG=/g"},
	} {
		t.Setenv("LOCKD_CONFIG", c.config)
		s, command := new(Service), new(cobra.Command)
		s.AddFlags(command)
		require.NoError(t, command.ParseFlags(strings.Fields(c.line)))
		before := strings.Fields(c.before)
		if got := strings.Join(s.Inherit(before), " "); got != c.want || strings.Join(before, " ") != c.before {
			t.Errorf("%+v: %s, and the original is now %s", c, got, before)
		}
	}
}

func TestEndpointsOnly(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"endpoints": ["a:1"], "endpoints-only": true}`), 0o600))
	t.Setenv("LOCKD_CONFIG", file)
	require.True(t, configured(t, "").options().EndpointsOnly)
	require.False(t, configured(t, "--endpoints-only=false").options().EndpointsOnly)
	require.False(t, configured(t, "--endpoints b:1").options().EndpointsOnly)

	t.Setenv("LOCKD_ENDPOINTS_ONLY", "1")
	require.True(t, configured(t, "--endpoints b:1").options().EndpointsOnly)
	require.Equal(t, "lockd://b:1?endpoints-only=1", configured(t, "--backend lockd://b:1").url())
	require.Equal(t, "redis://b", configured(t, "--backend redis://b").url())

	t.Setenv("LOCKD_ENDPOINTS_ONLY", "yes")
	for line, want := range map[string]string{
		"": "LOCKD_ENDPOINTS_ONLY", "--backend redis://b --endpoints-only": "has no effect",
	} {
		command := new(cobra.Command)
		new(Service).AddFlags(command)
		require.NoError(t, command.ParseFlags(strings.Fields(line)))
		require.ErrorContains(t, Configure(command.Flags()), want)
	}
}

func TestVariablesThatDoNotApply(t *testing.T) {
	t.Setenv("LOCKD_CONFIG", os.DevNull)
	t.Setenv("LOCKD_CA", "ca.pem")
	require.NoError(t, configured(t, "--backend local:///a").Check())
	t.Setenv("LOCKD_MINE", "true")
	t.Setenv("LOCKD_HOLD_KEY", "k")
	t.Setenv("LOCKD_WHO", "ben")
	r, command := new(Requester), new(cobra.Command)
	r.AddFlags(command)
	r.AddAcquireFlags(command, "")
	require.NoError(t, command.ParseFlags([]string{"--who=anna"}))
	require.NoError(t, Configure(command.Flags()))
	if *r != (Requester{who: "anna", Key: "k"}) {
		t.Errorf("got %+v; want anna with her key", r)
	}
}

func TestRequesterInPipeline(t *testing.T) {
	for name, value := range map[string]string{
		"XDG_STATE_HOME": t.TempDir(), "GITHUB_RUN_ID": "7", "GITHUB_TRIGGERING_ACTOR": "anna", "GITHUB_ACTOR": "ben",
		"SUDO_USER": "carl",
	} {
		t.Setenv(name, value)
	}
	var r Requester
	p := r.Person("k")
	if r.Who() != "anna" || p.Who != "anna" || !strings.HasPrefix(p.User, "carl@") ||
		!strings.HasSuffix(r.Why(), "/runs/7") || r.GivenWhy() != "" {
		t.Errorf("got %q, %q, %+v; want anna as carl, with the pipeline's URL", r.Who(), r.Why(), p)
	}
	require.NoError(t, r.SaveKey("a/x", "k"))
	note := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna"}
	lock := api.LockView{Name: "a/x", Holders: []api.HolderView{{Owner: note.String()}}}
	require.Equal(t, "k", r.KeyOf(&lock), "the saved key is not found")
	t.Setenv("GITHUB_RUN_ID", "8")
	require.Empty(t, r.KeyOf(&lock), "another pipeline finds the key")
}

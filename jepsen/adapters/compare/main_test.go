package main

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/internal/blackbox"
)

var update = flag.Bool("update", false, "regenerate the pages from the recorded results")

func TestMain(m *testing.M) {
	if err := os.Chdir(".."); err != nil {
		panic(err)
	}
	m.Run()
}

// The pages are what the results produce, and every cell has had enough runs.
func TestPage(t *testing.T) {
	all, err := load(resultsFile)
	require.NoError(t, err)
	if *update {
		require.NoError(t, writePages(all))
	}
	for _, page := range pages {
		want, err := render(page.template, all)
		require.NoError(t, err)
		got, err := os.ReadFile(page.file)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got), page.file+" is out of date: run this test with -update")
	}
	for _, a := range adapters("") {
		service := all.get(a.id, "").Service
		require.NotNil(t, service, a.id+" has no results")
		for _, f := range blackbox.Faults() {
			if f.Inapplicable(*service) == "" && !all.get(a.id, f.Name).isSettled() {
				t.Errorf("%s/%s needs more runs", a.id, f.Name)
			}
		}
	}
}

func TestSettled(t *testing.T) {
	outcomes := map[rune]blackbox.Result{
		'p': {Verdict: verdict.Pass}, 'l': {Verdict: verdict.Pass, Reason: blackbox.LateWrite},
		's': {Verdict: verdict.Stalled}, 'v': {Verdict: verdict.Violated},
	}
	for runs, want := range map[string]bool{
		"": false, "pp": false, "ppp": true, "v": false, "vv": true, "ppv": false, "pvppv": true, "ll": false, "lpl": true,
		"lpp": false, "ss": true, "ssv": false, "v" + strings.Repeat("p", runsMax-1): true,
	} {
		var r record
		for _, letter := range runs {
			r.Runs = append(r.Runs, outcomes[letter])
		}
		if r.isSettled() != want {
			t.Errorf("%q: settled is %v", runs, !want)
		}
	}
}

// A shell pauses this process, as a starved host would. A slow machine only lengthens the pause.
func TestLagIsNoticed(t *testing.T) {
	lag, err := lagDuring(exec.Command("sh", "-c", "kill -STOP $PPID; sleep 2; kill -CONT $PPID").Run)
	require.NoError(t, err)
	require.Greater(t, lag, lagMax, "the pause went unnoticed")
}

// A run of some services must not erase the versions with which the others were measured.
func TestVersionsOfMissingServersStay(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	recorded := []string{"etcd 3.0.1", "Consul 1.0.2"}
	if got := serverVersions(t.Context(), "/unused", recorded); !slices.Equal(got, recorded) {
		t.Errorf("got %q; want %q", got, recorded)
	}
}

func TestExamplesFitOnAPage(t *testing.T) {
	for _, file := range []string{"sqlite.py", "flock.sh", "redis/main.go"} {
		text, err := os.ReadFile(filepath.Join("examples", file))
		require.NoError(t, err)
		require.Less(t, bytes.Count(text, []byte("\n")), 60, file+" has 60 lines or more")
	}
}

// Every adapter starts its servers and passes its lock around.
func TestAdapters(t *testing.T) {
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	bin := filepath.Join(cache, "lockd-clients", "adapters-unpatched")
	require.NoError(t, build(t.Context(), bin, false))
	for _, a := range adapters(bin) {
		t.Run(a.id, func(t *testing.T) {
			t.Parallel()
			r := runBriefly(t, blackbox.Trial{Program: a.program(bin)}, "none")
			if r.Updates == 0 || r.Reason == blackbox.TwoHolders && a.id != "mariadb-galera" && a.id != "postgresql-pgbouncer" {
				t.Errorf("got %+v; want some updates, and one holder at a time", r)
			}
		})
	}
	// Each of these makes Redis forget the lock, which shows that the fault has an effect.
	for _, fault := range []string{"all-kill", "power-failure", "all-clocks", "restore"} {
		t.Run("example under "+fault, func(t *testing.T) {
			t.Parallel()
			example := adapter{command: "'" + filepath.Join(bin, "examples", "redis") + "'"}
			for seed := range uint64(10) { // the example does not renew, so its lock might have expired anyway
				if runBriefly(t, blackbox.Trial{Program: example.program(bin), Seed: seed}, fault).Reason == blackbox.TwoHolders {
					return
				}
			}
			t.Error("never two holders")
		})
	}
}

// Without the trial's help, libfaketime 0.9.10 makes Python 3.11's time.sleep fail, and makes a
// server exit when it drops root.
func TestClockFaultsWork(t *testing.T) {
	for _, a := range adapters("/unused") {
		if a.id != "sqlite" && a.id != "postgresql" {
			continue
		}
		if r := runBriefly(t, blackbox.Trial{Program: a.program("/unused")}, "all-clocks"); r.Verdict == verdict.Unsupported {
			t.Errorf("%s: got %s; want the trial to run", a.id, r.Reason)
		}
	}
}

// A clock jump that no process notices proves nothing, so it must not count as a pass.
func TestIgnoredClockIsUnsupported(t *testing.T) {
	const idle = `jq --unbuffered -c '{id, ok: true, service: {name: "idle", servers: 1, start: "exec sleep 3600"}}'`
	r := runBriefly(t, blackbox.Trial{Program: adapter{command: idle}.program("/unused")}, "all-clocks")
	if r.Verdict != verdict.Unsupported || !strings.Contains(r.Reason, "no process read it") {
		t.Errorf("got %s: %s; want unsupported, because no process read it", r.Verdict, r.Reason)
	}
}

func runBriefly(t *testing.T, run blackbox.Trial, fault string) blackbox.Result {
	t.Helper()
	service, err := blackbox.Describe(t.Context(), run.Program)
	require.NoError(t, err)
	faults := blackbox.Faults()
	run.Fault = faults[slices.IndexFunc(faults, func(f blackbox.Fault) bool { return f.Name == fault })]
	run.Service, run.TTL, run.Brief = *service, ttl, true
	result, err := run.Run(t.Context())
	require.NoError(t, err)
	return result
}

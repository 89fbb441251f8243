//go:build root

package suite_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

// defaultFaults returns a workload's default faults, or nil for all. -only can select any fault.
func defaultFaults(workload string) []string {
	switch workload {
	case together:
		return []string{
			"leader-kill", "follower-pause", "leader-pause", "leader-partition",
			"old-disk-returns",
			"disk-loss-after-replace", "blocked-log", testbed.LostAndRestored,
		}
	case dnsName:
		return []string{
			"leader-pause", "follower-pause", "leader-partition", "server-partition", "leader-isolation", "server-isolation",
		}
	case background, slewDaemon, slewOscillator:
		return []string{
			"leader-kill", "follower-kill", "all-kill", "rolling-restart", "follower-pause", "leader-pause",
			"leader-partition", "server-partition", "leader-isolation", "server-isolation",
			testbed.PowerFailure,
		}
	case outage:
		return []string{"all-kill", "majority-kill", "all-pause", "full-partition"}
	case loss:
		return []string{testbed.AllDisksLost, testbed.AllDisksOld}
	}
	return nil
}

// togetherNames returns the locks that all clients contend for: below no, one and two prefixes.
func togetherNames() []string { return []string{"a", "p/b", "p/q/c"} }

// Files in the trial's directory.
const (
	intruderAuthToken = "intruder.token"
	guestAuthToken    = "guest.token"
	policyFile        = "policy.yaml" // the active policy; .with and .without are variants for the guest
)

const (
	guardedName = "guarded"
	redisPort   = "6379"
)

// prepareTogether grants the clients all rights, by certificate, and the intruder rights on other
// names. The intruder's prefixes match lease IDs, which start with 6 or 7, to check that the key
// NAME/LEASE is authorized as the lock NAME. One lock is guarded in a Redis server.
func prepareTogether(t *testing.T, r *testbed.Rig, dir string) error {
	for _, interpreter := range []string{"python3", "node"} {
		if _, err := exec.LookPath(interpreter); err != nil {
			return fmt.Errorf("%w: make deps installs it", err)
		}
	}
	r.AllowRestore()
	if err := r.Encrypt(); err != nil {
		return err
	}
	hashes := make(map[string]string)
	for _, token := range []string{intruderAuthToken, guestAuthToken} {
		out, err := r.Lockd(context.Background(), "auth-token", filepath.Join(dir, token)).Output()
		if err != nil {
			return err
		}
		words := strings.Fields(string(out))
		hashes[token] = words[len(words)-1]
	}
	text := fmt.Sprintf(`identities:
  - {name: clients, certificates: [clients], rules: [{prefix: "", rights: [acquire, release, admin]}]}
  - name: intruder
    auth-tokens: [%s]
    rules:
      - {prefix: other, rights: [acquire]}
`, hashes[intruderAuthToken])
	for _, name := range togetherNames() {
		text += fmt.Sprintf("      - {prefix: %s/6, rights: [acquire]}\n      - {prefix: %[1]s/7, rights: [acquire]}\n", name)
	}
	text += "  - name: guest\n    auth-tokens: [" + hashes[guestAuthToken] + "]\n    rules: "
	policy := filepath.Join(dir, policyFile)
	for end, rules := range map[string]string{"": "[]", ".without": "[]", ".with": `[{prefix: "", rights: [acquire]}]`} {
		if err := os.WriteFile(policy+end, []byte(text+rules+"\n"), 0o600); err != nil {
			return err
		}
	}
	server := r.Command(context.Background(), "redis-server", "--port", redisPort, "--bind", r.ClientsHost(),
		"--protected-mode", "no", "--save", "", "--dir", dir)
	if err := server.Start(); err != nil {
		return fmt.Errorf("%w: make deps installs it", err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	r.AddFlags("--policy", policy, "--mirror", "redis://"+r.ClientsHost()+":"+redisPort+"/0", "--guard", guardedName,
		"--guard-hold", "5s")
	return nil
}

// startTogether is startClients for this workload. Its clients are checked even if the cluster does
// not recover.
func (run *trial) startTogether() func(context.Context) clientResult {
	t := run.t
	args := []string{
		"-intruder", filepath.Join(run.dir, intruderAuthToken), "-guest", filepath.Join(run.dir, guestAuthToken),
		"-policy", filepath.Join(run.dir, policyFile), "-guarded", guardedName, "-redis",
		run.Rig.ClientsHost() + ":" + redisPort,
	}
	if *lockd == "" { // another build might not accept this build's node
		address, key, files, err := run.Rig.Embedding("embedded")
		require.NoError(t, err)
		args = append(args, "-embed", address, "-embed-key", key, "-embed-cert", files.Cert, "-embed-cert-key", files.Key)
	}
	cmd := run.togetherCommand(args...)
	run.Rig.OnLost = func() { run.endEmbedded(cmd) }
	return run.startTraced(cmd)
}

// startLoss is startClients for the workload "loss".
func (run *trial) startLoss() func(context.Context) clientResult {
	cmd := run.togetherCommand()
	announceLosses(run.t, run.Rig, cmd)
	return run.startTraced(cmd)
}

// togetherCommand returns the command that runs clients of all protocols.
func (run *trial) togetherCommand(flags ...string) *exec.Cmd {
	return run.clientsCommand(kit.Build(run.t, "../internal/clients/allprotocols"), flags...)
}

// clientsCommand is togetherCommand for a given build of the clients.
func (run *trial) clientsCommand(program string, flags ...string) *exec.Cmd {
	if *lockd == "" { // another build might not accept these clients
		flags = append(flags, "-clients", "../../clients")
	}
	return run.Rig.Command(context.Background(), append([]string{
		program, "-endpoints", run.Rig.Endpoints(),
		"-names", strings.Join(togetherNames(), ","),
		"-quiet", quietNames, "-lockd", run.binary, "-time", clientsTime().String(), "-seed", fmt.Sprint(*seed),
		"-only", *clients,
	}, flags...)...)
}

// startTraced starts clients that write a trace, and returns a function that waits for the verdict.
func (run *trial) startTraced(cmd *exec.Cmd) func(context.Context) clientResult {
	t := run.t
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	began := time.Now()
	require.NoError(t, cmd.Start())
	result := clientResult{Began: began} // the report needs it even if the clients fail
	judge := sync.OnceFunc(func() {
		ended := cmd.Wait()
		trace, err := history.LoadTrace(&stdout)
		if ended != nil || err != nil {
			t.Errorf("the clients: %v, %v\n%s", ended, err, stderr.String())
			return
		}
		result = run.judgeTogether(&trace, began)
	})
	interrupt := func() { _ = cmd.Process.Signal(os.Interrupt) }
	t.Cleanup(func() {
		interrupt()
		judge()
	})
	return func(ctx context.Context) clientResult {
		stopping := context.AfterFunc(ctx, interrupt)
		defer stopping()
		judge()
		return result
	}
}

// endEmbedded makes the clients stop their embedded node and waits until it is down. It would
// prevent the other nodes from bootstrapping a new cluster.
func (run *trial) endEmbedded(clients *exec.Cmd) {
	if *lockd != "" || clients.Process == nil {
		return
	}
	_ = clients.Process.Signal(syscall.SIGHUP)
	embedded := &testbed.Node{Node: &launcher.Node{Address: run.Rig.ClientsHost() + ":7600"}}
	for run.Rig.Get(context.Background(), embedded, "/healthz").Run() == nil {
		time.Sleep(100 * time.Millisecond)
	}
}

// judgeTogether checks and saves the clients' trace.
func (run *trial) judgeTogether(trace *history.Trace, began time.Time) clientResult {
	t := run.t
	run.addFaults(trace, began)
	saveFile(t, filepath.Join(run.dir, "trace.json"), func(w io.Writer) error { return history.SaveTrace(w, trace) })
	run.page.Holds, run.page.History = true, holdsOf(trace, began)
	got := clientResult{Verdict: verdict.Pass, Began: began, Operations: len(trace.Attempts)}
	findings := checker.CrossProtocol(trace, togetherIdleMax)
	if run.workload == dnsName {
		findings = append(findings, run.lostLocks(trace, began)...)
	}
	for _, found := range findings {
		got.Verdict = verdict.Violated
		got.Findings = append(got.Findings, found.String())
		t.Error(found)
	}
	if missing := checker.ProgressOf(run.page.History).Missing(); missing != "" && len(findings) == 0 {
		got.Verdict = verdict.Undecided
		got.Findings = []string{missing}
		t.Error(missing)
	}
	t.Log(holdsByClient(trace))
	if run.workload != dnsName && run.workload != background {
		caching := cachingOf(trace)
		t.Log(caching)
		run.page.Facts = append(run.page.Facts, caching.String())
		if *clients == "" && *lockd == "" && !run.Broken { // another build might not cache
			caching.checkEnough(t, time.Since(began))
		}
	}
	run.reportTallies(trace)
	if *lockd == "" {
		for _, language := range languagesOf(trace, *clients) {
			t.Log(language)
			run.page.Facts = append(run.page.Facts, language.String())
			if !run.Broken {
				language.checkEnough(t, time.Since(began))
			}
		}
	}
	return got
}

// talliedAfter is the length from which a run must have tested everything that is tallied. In a
// shorter one, a single fault can take most of the time.
const talliedAfter = 2 * time.Minute

// reportTallies reports how much a trace has tested, and fails a full run that omitted something.
func (run *trial) reportTallies(trace *history.Trace) {
	all := featureTallies(trace)
	switch run.workload {
	case loss:
		all = append(all, lossTallies(trace)...)
	case dnsName:
		all = spanTallies(trace)
	case background:
		all = probeTallies(trace)
	case slewDaemon, slewOscillator:
		all = expiryTallies(trace)
	}
	full := *duration >= talliedAfter && *clients == "" && *only == "" && *lockd == "" && !run.Broken
	for _, n := range all {
		run.t.Log(n)
		run.page.Facts = append(run.page.Facts, n.String())
		if full && n.count == 0 {
			run.t.Errorf("this run tested too little: no %s", n.what)
		}
	}
}

// addFaults adds the faults to a trace, along with the healthy periods between them.
func (run *trial) addFaults(trace *history.Trace, began time.Time) {
	now, clock := time.Now(), history.HostClock()
	at := func(t time.Time) int64 { return clock - int64(now.Sub(t)) }
	healthy := history.Event{What: "the cluster works", Kind: history.Healthy, From: at(began)}
	for _, e := range run.Events {
		a, end := history.Event{What: e.Fault + ": " + strings.TrimSpace(e.Target), From: at(e.Begin), To: at(e.End)}, e.End
		if !e.Serves.IsZero() {
			end = e.Serves
		}
		if e.Fault == testbed.LostAndRestored {
			a.Kind, a.To = history.Restored, at(end)
			for _, again := range run.Rig.GrantsAgain { // the operator stays longer, for the restored holds
				if again.After(e.Begin) {
					a.To = min(a.To, at(again))
				}
			}
		}
		trace.Events = append(trace.Events, a)
		healthy.To = a.From
		if healthy.From < healthy.To {
			trace.Events = append(trace.Events, healthy)
		}
		healthy.From = max(healthy.From, at(end))
	}
	healthy.To = min(clock, at(began.Add(*duration)))
	if !run.Broken && healthy.From < healthy.To {
		trace.Events = append(trace.Events, healthy)
	}
}

// holdsOf returns the clients' hold intervals, for the report.
func holdsOf(trace *history.Trace, began time.Time) (h history.History) {
	start := history.HostClock() - int64(time.Since(began))
	for i, t := range trace.Attempts {
		if t.From > 0 {
			h = append(h, history.Op{
				ID: i, Client: t.Client, Kind: history.Acquire, Call: t.From - start, Return: t.To - start, Status: history.OK,
			})
		}
	}
	return h
}

// holdsByClient reports how many times each kind of client held a lock.
func holdsByClient(trace *history.Trace) string {
	had, kinds := make(map[string]int), []string(nil)
	for _, t := range trace.Attempts {
		if _, known := had[t.By]; !known {
			kinds = append(kinds, t.By)
		}
		had[t.By] += 0
		if t.From > 0 {
			had[t.By]++
		}
	}
	text := fmt.Sprintf("%d attempts; successful attempts by client:", len(trace.Attempts))
	for _, by := range kinds {
		text += fmt.Sprintf(" %s %d;", by, had[by])
	}
	return text
}

//go:build linux

package suite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

// Files in the scratch directory.
const (
	intruderAuthToken = "intruder.token"
	guestAuthToken    = "guest.token"
	policyFile        = "policy.yaml" // the active policy; .with and .without are variants for the guest
)

func together() cluster {
	return cluster{
		clients:  traced{adjust: addParties, tallies: featureTallies},
		prepare:  prepareTogether,
		wholeLog: true, // some faults need a leader that still has it
		faults: []string{
			"leader-kill", "follower-pause", "leader-pause", "leader-partition",
			"old-disk-returns", "disk-loss-after-replace", "blocked-log", testbed.LostAndRestored,
		},
		pace:         pace{faultMax: 7 * time.Second}, // longer than these clients' timeout
		nodeSessions: true,
	}
}

func prepareTogether(ctx context.Context, t *trial) error {
	t.Rig.AllowRestore()
	t.Rig.AddFlags("--policy", filepath.Join(t.Scratch, policyFile))
	return errors.Join(t.Rig.Encrypt(), writePolicy(ctx, t))
}

// writePolicy grants the clients all rights, by certificate, and the intruder rights on other
// names. The intruder's prefixes match lease IDs, which start with 6 or 7, to check that the key
// NAME/LEASE is authorized as the lock NAME.
func writePolicy(ctx context.Context, t *trial) error {
	hashes := make(map[string]string)
	for _, token := range []string{intruderAuthToken, guestAuthToken} {
		out, err := t.Rig.Lockd(ctx, "auth-token", filepath.Join(t.Scratch, token)).Output()
		if err != nil {
			return fmt.Errorf("lockd auth-token: %w", err)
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
	for _, name := range contendedNames {
		text += fmt.Sprintf("      - {prefix: %s/6, rights: [acquire]}\n      - {prefix: %[1]s/7, rights: [acquire]}\n", name)
	}
	text += "  - name: guest\n    auth-tokens: [" + hashes[guestAuthToken] + "]\n    rules: "
	policy := filepath.Join(t.Scratch, policyFile)
	for end, rules := range map[string]string{"": "[]", ".without": "[]", ".with": `[{prefix: "", rights: [acquire]}]`} {
		if err := os.WriteFile(policy+end, []byte(text+rules+"\n"), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// addParties adds the intruder, the guest and an embedded node.
func addParties(t *trial, clients *exec.Cmd) error {
	address, key, files, err := t.Rig.Embedding("embedded")
	if err != nil {
		return err
	}
	clients.Args = append(clients.Args,
		"-intruder", filepath.Join(t.Scratch, intruderAuthToken), "-guest", filepath.Join(t.Scratch, guestAuthToken),
		"-policy", filepath.Join(t.Scratch, policyFile),
		"-embed", address, "-embed-key", key, "-embed-cert", files.Cert, "-embed-cert-key", files.Key)
	// The embedded node would prevent the other nodes from bootstrapping a new cluster.
	t.Rig.OnLost = func() {
		_ = clients.Process.Signal(syscall.SIGHUP) // fails only if the clients have exited
		embedded := &testbed.Node{Node: &launcher.Node{Address: address}}
		for t.Rig.Get(context.Background(), embedded, "/healthz").Run() == nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
	return nil
}

// featureTallies measures how much a trace has tested jobs and manual holds.
func featureTallies(trace *history.Trace) []tally {
	return []tally{
		tallyOf("successful runs of a job", trace.Attempts, func(t history.Attempt) bool { return t.Succeeded }),
		tallyOf("manual holds", trace.Attempts, func(t history.Attempt) bool { return t.Person != "" && t.Token != 0 }),
		tallyOf("listings of manual holds", trace.Listed, func(l history.Listed) bool {
			return slices.ContainsFunc(trace.Attempts, func(t history.Attempt) bool { return t.Person == l.Person })
		}),
	}
}

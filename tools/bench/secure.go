package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// secure compares a plaintext cluster with one that uses TLS, and one that also checks every
// command against a policy.
func secure(ctx context.Context, e *bench.Env) error {
	clients := e.Flags.String("clients", "256", "number of clients")
	if err := e.Parse(5*time.Second, "tables: secure"); err != nil {
		return err
	}
	policy := filepath.Join(e.Dir, "policy.yaml")
	withTLS := func(s *bench.Server) []string { return tlsFlags("--tls-", e.Dir, s.ID) }
	withPolicy := func(s *bench.Server) []string { return append(withTLS(s), "--policy", policy) }
	cases := func(context.Context) ([]bench.Case, error) {
		if err := writeCredentials(e.Lockd, e.Dir); err != nil {
			return nil, err
		}
		c := bench.Case{Name: *clients + " clients"}
		for i, serveFlags := range []func(*bench.Server) []string{nil, withTLS, withPolicy} {
			nodes, err := e.Launch(bench.Lockd(e.Lockd, serveFlags)) // lockd bench waits for them
			if err != nil {
				return nil, err
			}
			flags := []string{"--warmup", "1s", "--clients", *clients, "--endpoints", nodes.Endpoints()}
			if serveFlags != nil {
				flags = append(flags, tlsFlags("--", e.Dir, "bench")...)
			}
			name := []string{"plaintext", "TLS", "TLS and a policy"}[i]
			c.Contenders = append(c.Contenders, bench.Contender{Name: name,
				Measure: func(ctx context.Context) ([]float64, error) {
					r, err := runBench(ctx, e.Lockd, e.Duration, flags...)
					return []float64{r.CyclesPerSecond}, err
				}})
		}
		return []bench.Case{c}, nil
	}
	return e.Print(ctx, bench.Table{Name: "secure", Columns: cyclesColumn, Cases: cases})
}

// credentialsOf returns the files that writeCredentials has written for a node or for the client.
func credentialsOf(dir, owner string) certs.Files {
	path := func(name string) string { return filepath.Join(dir, owner, name) }
	return certs.Files{CA: path("ca.pem"), Cert: path("cert.pem"), Key: path("key.pem")}
}

func tlsFlags(prefix, dir, owner string) []string {
	files := credentialsOf(dir, owner)
	return []string{prefix + "ca", files.CA, prefix + "cert", files.Cert, prefix + "key", files.Key}
}

// writeCredentials issues certificates for three nodes and a client, and writes a policy of 21
// identities with 20 rules each. The client matches the very last rule.
func writeCredentials(lockd, dir string) error {
	ca := filepath.Join(dir, "ca")
	issue := func(owner string, args ...string) []string { return append(args, "--out", filepath.Join(dir, owner)) }
	commands := [][]string{issue("ca", "cert", "ca"), issue("bench", "cert", "client", "--ca", ca, "--name", "bench")}
	for _, id := range []string{"n1", "n2", "n3"} {
		commands = append(commands, issue(id, "cert", "node", "--ca", ca, "--id", id, "--host", "127.0.0.1"))
	}
	for _, args := range commands {
		if out, err := exec.Command(lockd, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("lockd %s: %w: %s", strings.Join(args, " "), err, out)
		}
	}
	const rule = "      - {prefix: %s/, rights: [acquire]}\n"
	policy := "identities:\n"
	for i := range 20 {
		policy += fmt.Sprintf("  - name: i%d\n    auth-tokens: [%x]\n    rules:\n", i, sha256.Sum256([]byte{byte(i)}))
		for k := range 20 {
			policy += fmt.Sprintf(rule, fmt.Sprintf("jobs%d/%d", i, k))
		}
	}
	policy += "  - name: bench\n    certificates: [bench]\n    rules:\n"
	for k := range 19 {
		policy += fmt.Sprintf(rule, fmt.Sprint("jobs/", k))
	}
	return os.WriteFile(filepath.Join(dir, "policy.yaml"), fmt.Appendf([]byte(policy), rule, "bench"), 0o600)
}

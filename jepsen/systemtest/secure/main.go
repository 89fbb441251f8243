// Command secure measures what encryption and a policy cost: a cluster with TLS, and one that also decides about each command by a
// policy, beside one in plain text. In each round every cluster takes its turn, so that other work on the machine slows down all of
// them; the medians are printed.
//
// It needs the program lockd: run it with make bench WITH=secure.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "secure:", err)
		os.Exit(1)
	}
}

// A cluster is three nodes, what their clients need to connect, and what was measured.
type cluster struct {
	name         string
	serve, bench []string // further flags
	nodes        *harness.Servers
	cycles       []float64 // a second, by round
}

func run(ctx context.Context) (err error) {
	lockd := flag.String("lockd", "lockd", "the program lockd")
	clients := flag.String("clients", "256", "number of clients")
	duration := flag.Duration("time", 5*time.Second, "how long each measurement takes")
	rounds := flag.Int("rounds", 5, "number of times to measure everything")
	flag.Parse()
	dir, err := os.MkdirTemp("", "lockd-secure-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	all, err := clusters(*lockd, dir)
	if err != nil {
		return err
	}
	for _, c := range all {
		if err := c.start(*lockd, filepath.Join(dir, c.name)); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		defer c.nodes.Kill()
	}
	for n := range *rounds {
		for i := range all { // another one begins each time
			c := all[(n+i)%len(all)]
			if err := c.run(ctx, *lockd, *clients, *duration); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintf(w, "%s CLIENTS\tCYCLES/S\tOF PLAIN TEXT\n", *clients)
	for _, c := range all {
		fmt.Fprintf(w, "%s\t%.0f\t%.2f\n", c.name, harness.Median(c.cycles), harness.Ratio(c.cycles, all[0].cycles))
	}
	return w.Flush()
}

// clusters returns the three, with certificates, a token and a policy.
func clusters(lockd, dir string) ([]*cluster, error) {
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, arguments := range [][]string{
		{"cert", "ca", "--out", in("ca")},
		{"cert", "node", "--ca", in("ca"), "--id", "n1", "--host", "127.0.0.1", "--out", in("n1")},
		{"cert", "node", "--ca", in("ca"), "--id", "n2", "--host", "127.0.0.1", "--out", in("n2")},
		{"cert", "node", "--ca", in("ca"), "--id", "n3", "--host", "127.0.0.1", "--out", in("n3")},
		{"cert", "client", "--ca", in("ca"), "--name", "bench", "--out", in("bench")},
	} {
		if out, err := exec.Command(lockd, arguments...).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("lockd %s: %w: %s", strings.Join(arguments, " "), err, out)
		}
	}
	// Of twenty identities with twenty rules each, bench has the last.
	policy := "identities:\n"
	for i := range 20 {
		policy += fmt.Sprintf("  - name: i%d\n    tokens: [%x]\n    rules:\n", i, sha256.Sum256([]byte{byte(i)}))
		for k := range 20 {
			policy += fmt.Sprintf("      - {prefix: jobs%d/%d/, rights: [acquire]}\n", i, k)
		}
	}
	policy += "  - name: bench\n    certificates: [bench]\n    rules:\n"
	for k := range 19 {
		policy += fmt.Sprintf("      - {prefix: jobs/%d/, rights: [acquire]}\n", k)
	}
	policy += "      - {prefix: bench/, rights: [acquire]}\n"
	if err := os.WriteFile(in("policy.yaml"), []byte(policy), 0o600); err != nil {
		return nil, err
	}
	files := func(dir string, flags ...string) (all []string) {
		for i, file := range []string{"ca.pem", "cert.pem", "key.pem"} {
			all = append(all, flags[i], filepath.Join(dir, file))
		}
		return all
	}
	serve := files(in("ID"), "--tls-ca", "--tls-cert", "--tls-key") // ID is that of the node
	bench := files(in("bench"), "--ca", "--cert", "--key")
	return []*cluster{
		{name: "plain text"}, {name: "TLS", serve: serve, bench: bench},
		{name: "TLS and a policy", serve: append(slices.Clone(serve), "--policy", in("policy.yaml")), bench: bench},
	}, nil
}

// start starts the nodes. The first measurement waits until they serve.
func (c *cluster) start(lockd, dir string) (err error) {
	c.nodes, err = harness.Lockd(lockd, dir, func(id string) (flags []string) {
		for _, flag := range c.serve {
			flags = append(flags, strings.Replace(flag, string(filepath.Separator)+"ID"+string(filepath.Separator), string(filepath.Separator)+id+string(filepath.Separator), 1))
		}
		return flags
	})
	return err
}

func (c *cluster) run(ctx context.Context, lockd, clients string, duration time.Duration) error {
	arguments := append([]string{"bench", "--json", "--clients", clients, "--duration", duration.String(), "--endpoints", strings.Join(c.nodes.Addresses, ",")}, c.bench...)
	out, err := exec.CommandContext(ctx, lockd, arguments...).Output()
	var row struct {
		Cycles float64 `json:"cycles_per_second"`
	}
	if err == nil {
		err = json.Unmarshal(out, &row)
	}
	if err != nil {
		return fmt.Errorf("lockd bench: %w: %s", err, out)
	}
	c.cycles = append(c.cycles, row.Cycles)
	return nil
}

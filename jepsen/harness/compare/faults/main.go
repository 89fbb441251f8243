// Command faults shows which lock services lose updates under which faults. It injects the same
// faults into Redis, Redlock and etcd, each with and without lockapi, and into lockd, and writes
// the results as a Markdown page:
//
//	make jepsen WITH=others
//
// It needs redis-server and libfaketime, but not root. "faults clients" is a client process.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "clients" {
		harness.Main(runClients, os.Args[2:])
	} else {
		harness.Main(compare, os.Args[1:])
	}
}

// compare runs the trials, and writes the page if all of them complete.
func compare(ctx context.Context, e *harness.Env) error {
	p := newPage()
	out := e.Flags.String("out", "", "`file` to write (default: standard output)")
	e.Flags.DurationVar(&p.lasts, "lasts", 12*time.Second,
		fmt.Sprintf("duration of each trial; %d times as long if no update is lost", extension))
	e.Flags.Uint64Var(&p.seed, "seed", uint64(time.Now().UnixNano())>>12, "random seed")
	programs := e.Flags.String("programs", "", "`directory` that caches the lockd and etcd builds (default: none)")
	e.Flags.StringVar(&p.root, "root", p.root, "`directory` of lockd's source")
	if err := e.Parse("trials, named STORE/FAULT; the page keeps its other results"); err != nil {
		return err
	}
	lockd, etcd, err := build(p.root, cmp.Or(*programs, e.Dir))
	if err != nil {
		return err
	}
	if e.Only.String() != "" && *out != "" {
		old, err := os.ReadFile(*out)
		if err != nil {
			return err
		}
		p.read(string(old))
	}
	for _, f := range faults {
		for _, s := range stores(lockd, etcd) {
			if s.Servers == 1 && f.all || !e.Only.MatchString(s.name+"/"+f.name) {
				continue
			}
			t, err := runTrial(ctx, e, s, f, p.lasts, p.seed)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", s.name, f.name, err)
			}
			key := p.add(t, f)
			fmt.Fprintf(os.Stderr, "%s / %s: %s\n%s", s.name, f.name, p.cells[key], p.examples[key])
		}
	}
	text, err := p.text()
	if err != nil || *out == "" {
		fmt.Fprint(e.Out, text)
		return err
	}
	return os.WriteFile(*out, []byte(text), 0o644)
}

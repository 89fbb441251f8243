package main

import (
	"context"
	"fmt"
	"io"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// A side is what is compared with another.
type side struct {
	name    string // a column of the table
	library library
	*harness.Servers
}

// services compares lockd with etcd, for those who use etcd's library.
func services(ctx context.Context, p *plan, w io.Writer) error {
	lockd, err := p.lockd.start(ctx, p.dir)
	if err != nil {
		return err
	}
	defer lockd.Kill()
	etcd, err := p.etcd.start(ctx, p.dir)
	if err != nil {
		return err
	}
	defer etcd.Kill()
	return speed(ctx, p, w, "concurrency.Mutex", []side{{"lockd", etcdMutex, lockd}, {"etcd", etcdMutex, etcd}}, []contest{
		{"1 client", 1, false}, {"16 clients", 16, false}, {"64 clients", 64, false}, {"256 clients", 256, false}, {"1,024 clients", 1024, false},
		{"16 clients, one name", 16, true},
	})
}

// libraries compares lockapi/etcd with etcd's library, for those who have etcd servers.
func libraries(ctx context.Context, p *plan, w io.Writer) error {
	etcd, err := p.etcd.start(ctx, p.dir)
	if err != nil {
		return err
	}
	defer etcd.Kill()
	return speed(ctx, p, w, "etcd servers", []side{{"lockapi/etcd", lockapiMutex, etcd}, {"concurrency.Mutex", etcdMutex, etcd}}, []contest{
		{"1 client", 1, false}, {"64 clients", 64, false}, {"16 clients, one name", 16, true},
	})
}

// speed prints a table of two sides, which take turns.
func speed(ctx context.Context, p *plan, w io.Writer, title string, sides []side, contests []contest) error {
	rates := make([][2][]float64, len(contests))
	for range p.rounds {
		for i := range contests {
			for k, s := range sides {
				rate, err := contests[i].measure(ctx, s.library, s.Addresses, p.duration)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", s.name, contests[i].name, err)
				}
				rates[i][k] = append(rates[i][k], rate)
			}
		}
	}
	fmt.Fprintf(w, "%s\t%s: locks/s\t%s: locks/s\t%[2]s: times as many\n", title, sides[0].name, sides[1].name)
	for i, c := range contests {
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.2f\n", c.name, harness.Median(rates[i][0]), harness.Median(rates[i][1]), harness.Ratio(rates[i][0], rates[i][1]))
	}
	return nil
}

//go:build linux

package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/sample"
)

// A writer has one build write its files.
type writer struct {
	program string
	driver  string // see sample.Service
	files   string // the directory for the results
}

// backup saves a backup while a session holds a lock and another waits, as in a cluster in use.
func (w writer) backup(ctx context.Context, kinds []sample.Kind) error {
	address, claim, err := porttest.Reserve()
	if err != nil {
		return err
	}
	defer claim.Close()
	s := sample.Service{Program: w.program, Driver: w.driver, Address: address}
	return serve(ctx, launcher.NewCluster(w.program, "backup", []string{address}), func() error {
		for _, count := range []string{"holder_count", "waiter_count"} {
			client, err := launcher.Start(s.Command(ctx, "", "run", "busy", "--", "sleep", "60"))
			if err != nil {
				return err
			}
			defer terminate(client)
			if err := await(ctx, func() bool {
				out, _ := s.Command(ctx, "", "show", "busy", "--json").Output()
				return strings.Contains(strings.ReplaceAll(string(out), " ", ""), `"`+count+`":1`)
			}); err != nil {
				return fmt.Errorf("wait for a %s of 1: %w\n%s", count, err, client.Output())
			}
		}
		var data sample.Data
		if err := data.Store(ctx, s, kinds...); err != nil {
			return err
		}
		save := s.Command(ctx, "", "snapshot", "save", filepath.Join(w.files, "backup"))
		if out, err := save.CombinedOutput(); err != nil {
			return fmt.Errorf("save a backup: %w\n%s", err, out)
		}
		return w.describe("backup", &data)
	})
}

// dataDirectory archives a stopped node's directory, with some kinds in its snapshot and others
// only in its log.
func (w writer) dataDirectory(ctx context.Context, store string, inSnapshot, inLog []sample.Kind) error {
	address, claim, err := porttest.Reserve()
	if err != nil {
		return err
	}
	defer claim.Close()
	s := sample.Service{Program: w.program, Driver: w.driver, Address: address}
	nodes := launcher.NewCluster(w.program, store, []string{address}, "--log-store", store, "--trailing-logs", "1")
	n := nodes[0]
	snapshots := func() []string {
		found, _ := filepath.Glob(filepath.Join(n.DataDir(), "snapshots", "*[0-9]")) // complete ones
		return found
	}
	var data sample.Data
	if err := serve(ctx, nodes, func() error { return data.Store(ctx, s, inSnapshot...) }); err != nil {
		return err
	}
	n.SetFlag("--snapshot-interval", "1s")
	hasSnapshot := func() bool { return snapshots() != nil }
	if err := serve(ctx, nodes, func() error { return await(ctx, hasSnapshot) }); err != nil {
		return err
	}
	before := snapshots()
	n.SetFlag("--snapshot-interval", "1h")
	if err := serve(ctx, nodes, func() error { return data.Store(ctx, s, inLog...) }); err != nil {
		return err
	}
	if !slices.Equal(snapshots(), before) {
		return errors.New("the node has taken another snapshot, so nothing is only in its log")
	}
	return cmp.Or(w.archive(store, n.DataDir()), w.describe(store, &data))
}

func (w writer) localDirectory(ctx context.Context, kinds []sample.Kind) error {
	dir, err := filepath.Abs("local")
	if err != nil {
		return err
	}
	s := sample.Service{Program: w.program, Driver: w.driver, Directory: fmt.Sprint(dir, "?level=", api.LevelReleased)}
	var data sample.Data
	if err := data.Store(ctx, s, kinds...); err != nil {
		return err
	}
	return cmp.Or(w.archive("local", dir), w.describe("local", &data))
}

func (w writer) describe(name string, data *sample.Data) error {
	text, err := json.MarshalIndent(data, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(w.files, name+".json"), append(text, '\n'), 0o600)
}

// archive compresses a directory, whose files are mostly preallocated zeros.
func (w writer) archive(name, dir string) error {
	file, err := os.Create(filepath.Join(w.files, name+".tar.gz"))
	if err != nil {
		return err
	}
	compressed, _ := gzip.NewWriterLevel(file, gzip.BestCompression) // the level is valid
	archive := tar.NewWriter(compressed)
	return errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), compressed.Close(), file.Close())
}

// serve runs a cluster of one node during work, and then stops it cleanly.
func serve(ctx context.Context, nodes launcher.Cluster, work func() error) error {
	if err := nodes.Start(); err != nil {
		return err
	}
	defer terminate(nodes[0].Latest())
	if err := nodes.AwaitReady(ctx); err != nil {
		return err
	}
	return work()
}

func terminate(p *launcher.Process) {
	p.Signal(syscall.SIGTERM)
	<-p.Exited()
}

func await(ctx context.Context, met func() bool) error {
	for !met() {
		if err := ctx.Err(); err != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// Package serve implements "lockd serve", which runs one node, and "lockd dev", which runs a whole
// cluster.
//
// Both call package cluster/server. This package adds flags, signals and systemd.
package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/sdnotify"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
)

// stopTimeout bounds the shutdown of a node that remains a member, even if it must first hand over
// its vote.
const stopTimeout = 5 * time.Second

// protocols returns what the lockd command serves in addition to gRPC and HTTP.
func protocols(mirror *mirrorFlags) []server.Protocol {
	all := []server.Protocol{resp.Protocol{Scripts: true}, etcd.Protocol{}, runtimeMetrics{}}
	if mirror.options.URL != "" {
		all = append(all, mirror.options)
	}
	return all
}

// serve runs a node until a signal arrives or the node fails.
func serve(command *cobra.Command, f *serveFlags) error {
	surviveClosedPipes()
	ignoreHangupWithoutTerminal()
	limitHeapGrowth()
	logger, _, err := f.log.logger(command.ErrOrStderr())
	if err != nil {
		return err
	}
	defer logqueue.Flush(logger)
	out := logqueue.NewWriter(command.OutOrStdout())
	defer out.Flush()
	f.config.Logger = logger.With("node", f.config.ID)
	if err := f.check(); err != nil {
		return err
	}
	c := server.Config{
		Protocols:    protocols(&f.mirror),
		ExternalURLs: f.externalURLs,
	}
	f.access.apply(&c, cli.Direct(command.ErrOrStderr()))
	stopProfiles, err := serveProfiles(f.pprof, f.config.Logger)
	if err != nil {
		return err
	}
	defer stopProfiles()
	if err := f.openCredentials(); err != nil {
		return err
	}
	if f.config.Credentials != nil {
		defer f.config.Credentials.Close()
	}
	closeJournal, err := openJournal(f.journal, &f.config)
	if err != nil {
		return err
	}
	defer closeJournal()
	// A node does not feed the watchdog. It exits by itself if its disk hangs or its state is
	// corrupt, and killing one that is merely slow would cause an election.
	manager, err := sdnotify.Dial()
	if err != nil {
		return err
	}
	defer manager.Close()
	_ = os.Unsetenv("NOTIFY_SOCKET") // child processes must not use it
	ctx, _ := cli.Interruptible(command.Context())
	next := &nextStart{running: f}
	c = f.secured(c)
	c.Node.Wiring.NextStart = next.problem
	s, err := supervisor.Open(c)
	if errors.Is(err, syscall.EADDRNOTAVAIL) { // not exit code 64: a booting host might get the address soon
		return fmt.Errorf("%w: this host does not have the --listen address; if it is an external address, use --advertise",
			err)
	}
	if err != nil {
		return inFlags(err)
	}
	go next.watch(ctx, s)
	c.Node.Logger.Info("started", "version", command.Root().Version, "listen", s.Server().Addr().String(),
		"data_dir", f.config.DataDir)
	announce(ctx, s, f.config.ID, out, manager)
	return f.stopWhenDone(ctx, s, manager)
}

// announce reports that the node has started, and then that it is ready, unless it stops first.
func announce(ctx context.Context, s *supervisor.Supervisor, id string, out io.Writer, manager *sdnotify.Conn) {
	// systemd delays the boot until READY=1, so that must not depend on other hosts.
	manager.Notify("READY=1\nSTATUS=waiting for the cluster; lockd status says why")
	if err := s.WaitHealthy(ctx); err == nil {
		fmt.Fprintf(out, "ready node=%s listen=%s\n", id, s.Server().Addr())
		manager.Notify("STATUS=joined the cluster")
	}
}

// stopWhenDone stops the server when ctx ends, or returns the error if the node fails first.
func (f *serveFlags) stopWhenDone(ctx context.Context, s *supervisor.Supervisor, manager *sdnotify.Conn) error {
	select {
	case <-ctx.Done():
		manager.Notify("STOPPING=1")
		err := f.stop(s)
		if err == nil {
			f.config.Logger.Info("stopped")
		}
		return err
	case <-s.Done():
		err := s.Err()
		_ = s.Abort()
		return cli.Error(cli.ExitSoftware, err)
	}
}

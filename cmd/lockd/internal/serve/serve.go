// Package serve implements "lockd serve", which runs one node, and "lockd dev", which runs a whole
// cluster.
//
// A server (server.go) is a node plus the protocols on its port. The other files implement flags.
package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/transport"
)

// serve runs a node until a signal arrives or the node fails.
func serve(command *cobra.Command, f *serveFlags) error {
	ignoreHangupWithoutTerminal()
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
	password, err := readPassword(f.passwordFile, f.config.Logger)
	if err != nil {
		return err
	}
	guard, closeGuard, err := f.access.open(f.config.Logger, cli.Direct(command.ErrOrStderr()))
	if err != nil {
		return err
	}
	defer closeGuard()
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
	manager, err := newNotifier()
	if err != nil {
		return err
	}
	defer manager.close()
	ctx, _ := cli.Interruptible(command.Context())
	port, err := transport.Listen(f.config.Listen,
		transport.Options{Logger: f.config.Logger, Credentials: f.config.Credentials})
	if errors.Is(err, syscall.EADDRNOTAVAIL) { // not exit code 64: a booting host might get the address soon
		return fmt.Errorf("%w: this host does not have the --listen address; if it is an external address, use --advertise",
			err)
	}
	if err != nil {
		return err
	}
	next := &nextStart{running: f}
	f.config.NextStart = next.problem
	s, err := startServer(port, f.config, clientOptions{guard, password, f.externalURLs})
	if err != nil {
		return inFlags(err)
	}
	if err := s.startMirror(f.mirror.options); err != nil {
		return errors.Join(err, s.close())
	}
	go next.watch(ctx, s.node)
	s.log.Info("started", "version", command.Root().Version, "listen", s.address(), "data_dir", f.config.DataDir)
	s.announce(ctx, f.config.ID, out, manager)
	return s.wait(ctx, manager)
}

// announce reports that the node has started, and then that it is ready, unless it stops first.
func (s *server) announce(ctx context.Context, id string, out io.Writer, manager *notifier) {
	// systemd delays the boot until READY=1, so that must not depend on other hosts.
	manager.notify("READY=1\nSTATUS=waiting for the cluster; lockd status says why")
	if err := s.node.WaitReady(ctx); err == nil {
		fmt.Fprintf(out, "ready node=%s listen=%s\n", id, s.address())
		manager.notify("STATUS=joined the cluster")
	}
}

// wait stops the server when ctx ends, or returns the error if the node fails first.
func (s *server) wait(ctx context.Context, manager *notifier) error {
	select {
	case <-ctx.Done():
		manager.notify("STOPPING=1")
		err := s.stop()
		if err == nil {
			s.log.Info("stopped")
		}
		return err
	case <-s.node.Done():
		err := s.node.Err()
		_ = s.close()
		return cli.Error(cli.ExitSoftware, err)
	}
}

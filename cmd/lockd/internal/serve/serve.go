// Package serve has the commands that run nodes: "lockd serve" one, "lockd dev" a whole cluster.
//
// A server (server.go) is a node and the protocols of its port. Everything else here is what its flags ask for.
package serve

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/transport"
)

// serve runs a node until a signal comes, or the node stops because of an error. With --probe it only asks one.
func serve(command *cobra.Command, f *serveFlags) error {
	if f.asks {
		return f.probe(command.Context(), command.OutOrStdout())
	}
	logger, _, err := f.log.logger(command.ErrOrStderr())
	if err != nil {
		return err
	}
	defer logqueue.Flush(logger)
	said := logqueue.NewWriter(command.OutOrStdout())
	defer said.Flush()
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
	port, err := transport.Listen(f.config.Listen, transport.Options{Logger: f.config.Logger, Credentials: f.config.Credentials})
	if errors.Is(err, syscall.EADDRNOTAVAIL) { // not exit code 64: a machine that is starting may get the address soon
		return fmt.Errorf("%w: this machine does not have the address in --listen; if only others use it, give it in --advertise", err)
	}
	if err != nil {
		return err
	}
	s, err := startServer(port, f.config, guard, password)
	if err != nil {
		return inFlags(err)
	}
	if err := s.startMirror(f.mirror.options); err != nil {
		return errors.Join(err, s.close())
	}
	s.log.Info("started", "version", command.Root().Version, "listen", s.address(), "data_dir", f.config.DataDir)
	if err := s.node.WaitReady(ctx); err == nil {
		fmt.Fprintf(said, "ready node=%s listen=%s\n", f.config.ID, s.address())
		manager.notify("READY=1")
	}
	return s.untilEnd(ctx, manager)
}

// untilEnd returns when ctx has ended and the server was stopped, or when its node has stopped because of an error.
func (s *server) untilEnd(ctx context.Context, manager *notifier) error {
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

package serve

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/transport"
)

const (
	devNodes     = 3
	devPortsStep = 10
)

type devFlags struct {
	dir    string
	listen string
	log    logFlags
	mirror mirrorFlags
}

func Dev() *cobra.Command {
	var f devFlags
	command := &cobra.Command{
		Use:   "dev",
		Short: "Run a three-node cluster in this process, to try lockd",
		Long: `dev runs a three-node cluster in this process, on loopback ports 7600, 7610 and
7620. Its data is in a temporary directory that is removed on exit,
unless --dir names one.

When a leader is elected, it prints "ready endpoints=...". Ctrl-C stops it.`,
		Example: `  lockd dev
  lockd dev --dir ./data            # keeps locks and tokens across restarts
  lockd dev --listen 127.0.0.1:9000 # on 9000, 9010 and 9020
  lockd dev --mirror redis://127.0.0.1:6379/0 --publish '*'`,
		RunE: func(command *cobra.Command, _ []string) error {
			if err := checkGiven(command.Flags()); err != nil {
				return cli.Usagef("%w", err)
			}
			return cli.WithExitCode(dev(command.Context(), &f, command.OutOrStdout(), command.ErrOrStderr()))
		},
	}
	flags := command.Flags()
	flags.StringVar(&f.dir, "dir", "", "data directory to keep on exit (default: a temporary one)")
	flags.StringVar(&f.listen, "listen", cli.EndpointDefault,
		"listen on `HOST:PORT`; the other nodes use PORT+10 and PORT+20")
	f.log.add(command.Flags(), "error")
	f.mirror.add(flags)
	cli.GroupFlags(command, []cli.FlagGroup{
		{Title: "The cluster", Flags: "dir listen"},
		{Title: "Logging", Flags: "log-level log-format"},
		{Title: "Mirroring to Redis", Flags: "mirror publish"},
	}...)
	completeLogFlags(command)
	return command
}

// dev runs the cluster until a signal arrives or a node fails.
func dev(ctx context.Context, f *devFlags, stdout, stderr io.Writer) (err error) {
	surviveClosedPipes()
	ignoreHangupWithoutTerminal()
	logger, level, err := f.log.logger(stderr)
	if err != nil {
		return err
	}
	defer logqueue.Flush(logger)
	out := logqueue.NewWriter(stdout)
	defer out.Flush()
	if !onLoopback(f.listen) {
		return cli.Usagef("--listen %s: dev listens on loopback only; use lockd serve for other addresses", f.listen)
	}
	if err := f.mirror.check(); err != nil {
		return err
	}
	ctx, restore := signal.NotifyContext(ctx, cli.TerminationSignals()...)
	defer restore()
	dir := f.dir
	if dir == "" {
		if dir, err = os.MkdirTemp("", "lockd-dev-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	if err := checkDevDir(dir); err != nil {
		return err
	}
	ports, addresses, err := devPorts(f.listen)
	if err != nil {
		return err
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	running, stopped := context.WithCancelCause(ctx)
	defer stopped(nil)
	var nodes []*server.Server
	defer func() {
		level.Set(slog.LevelError + 1) // do not log that the other nodes have stopped
		err = errors.Join(err, closeAll(nodes, ports))
	}()
	for i, port := range ports {
		id := "n" + strconv.Itoa(i+1)
		s, err := server.Open(server.Config{Protocols: protocols(&f.mirror), Node: cluster.Config{
			ID: id, DataDir: filepath.Join(dir, id), Join: addresses, BootstrapExpect: devNodes, ClusterKey: key,
			BootstrapWait: time.Millisecond, Wiring: wiring.Extras{Port: port}, Logger: logger.With("node", id),
		}})
		if err != nil {
			return err
		}
		nodes = append(nodes, s)
		go func() { <-s.Done(); stopped(s.Err()) }()
	}
	if err := checkAddresses(ctx, nodes, addresses); err != nil {
		return err
	}
	for _, s := range nodes {
		if err = s.Node().WaitHealthy(running); err != nil {
			break
		}
	}
	if err == nil {
		printReady(out, addresses)
	}
	<-running.Done()
	if ctx.Err() != nil {
		return nil // by a signal
	}
	return cli.Error(cli.ExitSoftware, context.Cause(running))
}

// checkDevDir returns an error if dir contains files that lockd dev did not create.
func checkDevDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return cli.Usagef("--dir %s: %w", dir, err)
	}
	for _, entry := range entries {
		switch entry.Name() {
		case "n1", "n2", "n3", "lost+found":
		default:
			return cli.Usagef("--dir %s contains %q, which lockd dev did not create. Nothing was changed; use an "+
				"empty or new directory",
				dir, entry.Name())
		}
	}
	return nil
}

// checkAddresses returns an error if the cluster in --dir was created at other addresses. Its nodes
// would look for each other there and never become ready.
func checkAddresses(ctx context.Context, nodes []*server.Server, addresses []string) error {
	for i, s := range nodes {
		status, err := s.Admin().Status(ctx)
		if err != nil {
			return err
		}
		for _, member := range status.Nodes {
			if member.ID == status.Node && member.Address != addresses[i] {
				return cli.Usagef("--listen %s: in the cluster in --dir, %s has the address %s: "+
					"use the same --listen as before, or a different --dir", addresses[0], member.ID, member.Address)
			}
		}
	}
	return nil
}

// printReady prints what to do next, and then the line that scripts wait for.
func printReady(w io.Writer, addresses []string) {
	more := ""
	if addresses[0] != cli.EndpointDefault {
		more = "--endpoints " + addresses[0] + " "
	}
	fmt.Fprintf(w, "Three nodes are running. In another terminal, hold a lock for ten seconds: %s "+
		"run %sdemo -- sleep 10\n", os.Args[0], more)
	fmt.Fprintf(w, "See who holds what: %s ls %s  or  http://%s/ui in a browser\n",
		os.Args[0], strings.TrimSpace(more), addresses[0])
	fmt.Fprintf(w, "Ctrl-C stops the cluster.\nready endpoints=%s\n", strings.Join(addresses, ","))
}

// devPorts opens the three ports, so that all addresses are known before the first node starts.
// Port 0 picks free ones.
func devPorts(first string) (ports []*transport.Port, addresses []string, err error) {
	host, number, err := splitListen(first)
	if err != nil {
		return nil, nil, err
	}
	if last := number + (devNodes-1)*devPortsStep; last > math.MaxUint16 {
		return nil, nil, cli.Usagef("--listen %s: the last node would need port %d; leave room for +%d",
			first, last, (devNodes-1)*devPortsStep)
	}
	for i := range devNodes {
		port := 0
		if number != 0 {
			port = int(number) + i*devPortsStep
		}
		p, err := transport.Listen(net.JoinHostPort(host, strconv.Itoa(port)), transport.Options{})
		if err != nil {
			_ = closeAll(nil, ports)
			return nil, nil, err
		}
		ports = append(ports, p)
		addresses = append(addresses, p.Addr().String())
	}
	return ports, addresses, nil
}

// closeAll closes the nodes concurrently, and then the ports.
func closeAll(nodes []*server.Server, ports []*transport.Port) error {
	errs := make([]error, len(nodes))
	var closing sync.WaitGroup
	for i, s := range nodes {
		closing.Go(func() { errs[i] = s.Abort() })
	}
	closing.Wait()
	for _, p := range ports {
		errs = append(errs, p.Close())
	}
	return errors.Join(errs...)
}

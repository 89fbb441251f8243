package serve

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/cmd/internal/cli"
)

func (f *serveFlags) addVoters(flags *pflag.FlagSet) {
	flags.IntVar(&f.config.Voters, "voters", 0, "manage membership automatically, with this many voters: 1, 3, 5 or 7")
	flags.StringVar(&f.config.Zone, "zone", "",
		"with --voters: `NAME` of this node's failure domain, to spread the voters")
	flags.BoolVar(&f.config.LeaveOnClose, "leave-on-close", false,
		"with --voters: leave the cluster on SIGTERM (always without --data-dir)")
	flags.BoolVar(&f.config.Ephemeral, "ephemeral", false,
		"with --voters: accept values, long TTLs and long holds, although a restart of all nodes would lose them")
}

// setDefaults fills in what differs between the otherwise identical nodes of a fleet.
func (f *serveFlags) setDefaults(ctx context.Context, flags *pflag.FlagSet) error {
	if err := f.checkVoters(); err != nil || f.config.Voters == 0 {
		return err
	}
	f.temporary = f.config.DataDir == ""
	if f.temporary && flags.Changed("leave-on-close") && !f.config.LeaveOnClose {
		return cli.Usagef("--leave-on-close=false requires --data-dir")
	}
	return inFlags(f.config.SetDefaults(ctx, f.fleet.Name))
}

// keepDefaults is setDefaults for the next start of a running node, without the lookups.
func (f *serveFlags) keepDefaults(running *serveFlags) {
	now, was := &f.config, &running.config
	if now.Voters == 0 {
		return
	}
	now.ID = cmp.Or(now.ID, was.ID)
	now.Listen = cmp.Or(now.Listen, was.Listen)
	if now.Listen == was.Listen {
		now.Advertise = cmp.Or(now.Advertise, was.Advertise)
	}
	if running.temporary && now.DataDir == "" {
		now.DataDir, now.LeaveOnClose = was.DataDir, true
	}
}

// checkVoters validates the flags of automatic membership that cluster.Open does not.
func (f *serveFlags) checkVoters() error {
	if f.config.Voters != 0 && len(f.config.Join) == 0 { // each node would be alone, and grant every lock
		return cli.Usagef("--voters requires --join, with a DNS name or a list that includes every running node")
	}
	return nil
}

// stop ends a server after a signal.
func (f *serveFlags) stop(s *supervisor.Supervisor) error {
	if !f.config.LeaveOnClose && !f.temporary {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		return s.Close(ctx)
	}
	if err := s.Close(context.Background()); err != nil { // leaving has a limit of its own
		return cli.Error(cli.ExitUnavailable, err)
	}
	return nil
}

// Command lockd is the lock server and its command-line client.
//
//	lockd dev                              run a cluster in one process, to try it
//	lockd serve --node-id n1 ...           run one node of a real cluster
//	lockd run NAME -- COMMAND [ARG...]     run COMMAND while holding the lock NAME
//	lockd hold NAME, free NAME             hold a lock manually, without a process
//	lockd ask NAME                         ask a lock's holders to release it
//	lockd value NAME                       read or store a lock's value
//	lockd jobs [NAME]                      show whether scheduled jobs have run
//	lockd alert NAME -- COMMAND            send a message when one fails or is late
//	lockd ls, show, status, members        show locks and nodes
//	lockd top                              show them live in a terminal
//	lockd watch [PREFIX]                   stream lock events
//	lockd doctor                           diagnose a cluster
//	lockd fleet recover                    continue a fleet without its dead hosts
//	lockd cert                             issue certificates for nodes and clients
//	lockd bench                            measure throughput and latency
//
// Each subcommand is implemented in its own package. This package only registers them.
package main

import (
	"io"
	"os"

	"github.com/redis/go-redis/v9/logging"
	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/alert"
	"github.com/lockd-io/lockd/cmd/lockd/internal/bench"
	"github.com/lockd-io/lockd/cmd/lockd/internal/bridge"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/cmd/lockd/internal/doctor"
	"github.com/lockd-io/lockd/cmd/lockd/internal/jobs"
	"github.com/lockd-io/lockd/cmd/lockd/internal/operate"
	"github.com/lockd-io/lockd/cmd/lockd/internal/run"
	"github.com/lockd-io/lockd/cmd/lockd/internal/serve"
	"github.com/lockd-io/lockd/cmd/lockd/internal/top"
	"github.com/lockd-io/lockd/cmd/lockd/internal/watch"
	"github.com/lockd-io/lockd/internal/docs"
	_ "github.com/lockd-io/lockd/lockapi/etcd"  // for --backend etcd://
	_ "github.com/lockd-io/lockd/lockapi/redis" // for --backend redis://
	"github.com/lockd-io/lockd/transport/resp/worker"
)

func main() {
	worker.Main()
	logging.Disable()                                   // go-redis would log to stderr in its own format
	if len(os.Args) == 2 && os.Args[1] == bridge.Name { // hidden, and without flags or variables
		os.Exit(bridge.Main())
	}
	os.Exit(execute(os.Args[1:], os.Stdout, os.Stderr))
}

func execute(args []string, stdout, stderr io.Writer) int {
	return cli.Execute(rootFor(args), args, stdout, stderr, child.ExitBySignal)
}

// rootFor returns a root that can execute args. Scripts call run in loops, so it does not pay for
// the hundreds of flags of the other subcommands.
func rootFor(args []string) *cobra.Command {
	if len(args) > 0 && args[0] == "run" {
		return rootWith(run.Command())
	}
	return newRoot()
}

// newRoot returns the root with all subcommands.
func newRoot() *cobra.Command {
	return rootWith(append(operate.Commands(), serve.Command(), serve.Dev(), run.Command(), top.Command(),
		jobs.Command(), alert.Command(), watch.Command(), bench.Command(), doctor.Command(), cli.Version(),
		cli.Manual())...)
}

func rootWith(subcommands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:   "lockd",
		Short: "A distributed lock service",
		Long: `lockd is a distributed lock service and its command-line client.

Most flags can also be set in the environment: --node-id is LOCKD_NODE_ID.
A flag on the command line takes precedence.

Client commands read their endpoints and credentials from the first that exists
of --config, LOCKD_CONFIG, ~/.config/lockd/client.json and
/etc/lockd/client.json, unless flags or variables override them.
"lockd cert client --endpoints" writes such a file.

A second program, lockd-jepsen, tests whether a cluster keeps its guarantees.

The documentation starts at
` + docs.At + `docs/README.md
Packages install a copy in /usr/share/doc/lockd/docs, and archives have one too.`,
		Example: `  lockd dev                        # a cluster in this terminal
  lockd run demo -- sleep 10       # in another: hold "demo" for ten seconds
  lockd ls                         # who holds what
  lockd jobs                       # what ran, and how it ended
  lockd hold demo --for 2h         # manually, without a process; lockd free demo
  lockd doctor                     # diagnose the cluster
  source <(lockd completion bash)  # or zsh, fish, powershell: see its --help`,
		PersistentPreRunE: fromEnvironment,
	}
	root.AddCommand(subcommands...)
	groupCommands(root)
	return cli.Program(root)
}

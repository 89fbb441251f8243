package operate

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
)

const certClientHelp = `Issue a certificate that identifies a client as NAME, from the CA in --ca or
from a fleet key. The LOCKD_FLEET_* variables apply unless --ca is given.

A certificate from a fleet key never makes its client a node, and allows at most
the --rights: "read", "acquire" (which includes reading, but not ending other
clients' locks) or "all". Run the command again to replace its files, even while
the client runs. Do that before they expire, and with both keys after step 1 of
a key rotation. Never add this ca.pem to a system's or a browser's trust store.

With --endpoints, also write DIR/client.json, which lists the nodes and these
files. lockd and lockapi.Open("") find it once DIR is ~/.config/lockd. For all
users of a host, use --config to write it to /etc/lockd/client.json.`

// certClientFlags are the flags of lockd cert client that determine the certificate.
type certClientFlags struct {
	name   string
	caDir  string
	fleet  clientconfig.Fleet
	rights string
}

func newCertClient() *cobra.Command {
	var f certClientFlags
	var config clientFile
	command := &cobra.Command{
		Use:   "client --name NAME --out DIR",
		Short: "Issue a client certificate, and write a client configuration",
		Long:  certClientHelp,
		Example: `  lockd cert client --fleet-key-file fleet.key --name worker --out worker
  lockd cert client --ca ca --name deploy --out deploy
  lockd cert client --ca ca --name anna --out ~/.config/lockd \
    --endpoints 10.0.0.1:7600,10.0.0.2:7600,10.0.0.3:7600`,
	}
	flags := command.Flags()
	flags.StringVar(&f.name, "name", "", "`NAME` of the client")
	flags.StringVar(&f.caDir, "ca", "", caUsage)
	cli.AddFleetFlags(flags, &f.fleet)
	flags.Lookup("fleet-key-file").Usage = "issue from the fleet key in `FILE` (or in LOCKD_FLEET_KEY)"
	flags.StringVar(&f.rights, "rights", pki.RightsAcquire,
		"with a fleet key, allow at most these `RIGHTS`: read, acquire or all")
	config.add(command)
	return issuing(command, certDays, func(valid pki.Period) (save saver, err error) {
		switch {
		case f.caDir == "":
			save, err = f.issueFromKey(valid)
		case f.fleet != clientconfig.Fleet{}:
			err = cli.Usagef("use either --ca or a fleet key, not both")
		case flags.Changed("rights"):
			err = cli.Usagef("--rights needs a fleet key: with --ca, use a policy to limit a client")
		default:
			save, err = issueFrom(f.caDir, func(a *pki.CA) (pki.Pair, error) { return a.Client(f.name, valid) })
		}
		return config.around(save), err
	}, "name")
}

// issueFromKey issues a certificate from the fleet's keys in the flags or the environment.
func (f *certClientFlags) issueFromKey(valid pki.Period) (saver, error) {
	if !slices.Contains([]string{pki.RightsRead, pki.RightsAcquire, pki.RightsAll}, f.rights) {
		return nil, cli.Usagef("--rights %s: must be read, acquire or all", usertext.Quote(f.rights))
	}
	// Those are the identities of the key's own users and of anonymous clients.
	if _, err := netip.ParseAddr(f.name); err == nil || f.name == clientconfig.FleetClient {
		return nil, cli.Usagef("--name %s: the client would own other clients' locks: use the program's name", f.name)
	}
	environment, err := clientconfig.FromEnvironment()
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	variables := environment.Fleet
	source := clientconfig.Fleet{
		Name: cmp.Or(f.fleet.Name, variables.Name), KeyFile: cmp.Or(f.fleet.KeyFile, variables.KeyFile),
		OtherKeyFile: cmp.Or(f.fleet.OtherKeyFile, variables.OtherKeyFile),
	}
	if !source.Given() {
		return nil, cli.Usagef("give the issuer: --ca, or a fleet key in --fleet-key-file or LOCKD_FLEET_KEY")
	}
	keys, err := source.Load()
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	issuers, err := pki.FleetCAs(keys.Name, keys.Key, keys.OtherKeys...)
	if err != nil {
		return nil, cli.WithExitCode(err)
	}
	pair, trusted, err := pki.FleetClient(issuers, f.name, f.rights, valid)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	return func(dir string) ([]string, error) { return listFiles(certdir.Renew(dir, pair, trusted)) }, nil
}

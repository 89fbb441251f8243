package operate

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/cluster/plumbing/certdir"
	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/internal/docs"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// Default validity of certificates, in days.
const (
	caDays   = 3650
	certDays = 365
)

const caUsage = "`DIR` of the CA, from lockd cert ca"

const certHelp = `Issue TLS certificates for nodes and clients. To use your own CA instead, see
` + docs.At + `docs/operate/access.md

1. Create a CA, once, on a host that is not a node. Keep ca/ca-key.pem secret.
     lockd cert ca --out ca
2. Issue a certificate for each node, listing every name and address at which
   clients reach it, and copy the directory to the node:
     lockd cert node --ca ca --id n1 --host 10.0.0.1,n1.example --out n1
     lockd serve --node-id n1 --tls-ca n1/ca.pem --tls-cert n1/cert.pem \
       --tls-key n1/key.pem ...
3. Issue a certificate for each client, and copy the directory to
   ~/.config/lockd on its host. Commands there then need no connection flags:
     lockd cert client --ca ca --name deploy --out deploy \
       --endpoints 10.0.0.1:7600,10.0.0.2:7600,10.0.0.3:7600

To renew such a certificate, issue it into a new directory and move cert.pem and
key.pem over the old ones. Nodes and clients reload them within seconds.

Nodes with a fleet key need neither a CA nor certificates. For their clients:
     lockd cert client --fleet-key-file fleet.key --name worker --out worker`

func newCert() *cobra.Command {
	command := &cobra.Command{
		Use:   "cert",
		Short: "Issue certificates for nodes and clients",
		Long:  certHelp,
		RunE:  func(command *cobra.Command, _ []string) error { return command.Help() },
		// Ignore the environment, where LOCKD_CA is a client's file and LOCKD_NAME a lock.
		PersistentPreRunE: func(*cobra.Command, []string) error { return nil },
	}
	command.AddCommand(newCertAuthority(), newCertNode(), newCertClient())
	return command
}

func newCertAuthority() *cobra.Command {
	return issuing(&cobra.Command{
		Use:     "ca --out DIR",
		Short:   "Create a certificate authority",
		Long:    "Create a CA. Nodes and clients need DIR/ca.pem. Keep DIR/ca-key.pem secret.",
		Example: "  lockd cert ca --out ca",
	}, caDays, func(valid pki.Period) (saver, error) {
		a, err := pki.NewCA(valid)
		return func(dir string) ([]string, error) { return listFiles(certdir.SaveCA(dir, a)) }, cli.WithExitCode(err)
	})
}

func newCertNode() *cobra.Command {
	var id string
	var hosts []string
	command := &cobra.Command{
		Use:   "node --ca DIR --id ID --host HOST,... --out DIR",
		Short: "Issue a node certificate",
		Long: `Issue the certificate for the node with --node-id ID. --host lists the names and
IP addresses at which clients reach it, and must include the --advertise host.`,
		Example: "  lockd cert node --ca ca --id n1 --host 10.0.0.1,n1.example --out n1",
	}
	command.Flags().StringVar(&id, "id", "", "`ID` of the node: its --node-id")
	command.Flags().StringSliceVar(&hosts, "host", nil, "names and IP addresses of the node: `HOST,...`")
	caDir := command.Flags().String("ca", "", caUsage)
	return issuing(command, certDays, func(valid pki.Period) (saver, error) {
		return issueFrom(*caDir, func(a *pki.CA) (pki.Pair, error) { return a.Node(id, hosts, valid) })
	}, "id", "host", "ca")
}

// listFiles returns the files that are set, in the order CA, certificate, key.
func listFiles(f certs.Files, err error) ([]string, error) {
	if err != nil {
		return nil, cli.Usagef("--out: %w", err)
	}
	return slices.DeleteFunc([]string{f.CA, f.Cert, f.Key}, func(name string) bool { return name == "" }), nil
}

// issueFrom issues a certificate from the CA in a directory.
func issueFrom(caDir string, issue func(*pki.CA) (pki.Pair, error)) (saver, error) {
	a, err := certdir.OpenCA(caDir)
	if err != nil {
		return nil, cli.Usagef("--ca: %w", err)
	}
	pair, err := issue(a)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	return func(dir string) ([]string, error) { return listFiles(certdir.Save(dir, pair, a)) }, nil
}

// A saver writes a certificate and its related files to a directory, and returns their names.
type saver func(dir string) ([]string, error)

// issuing makes command issue a certificate that is valid for --days, and save it in --out.
func issuing(
	command *cobra.Command, usualDays int, issue func(pki.Period) (saver, error), required ...string,
) *cobra.Command {
	flags := command.Flags()
	flags.SortFlags = false
	out := flags.String("out", "", "write the files to `DIR`, creating it if necessary")
	days := flags.Int("days", usualDays, "validity in days")
	for _, name := range append(required, "out") {
		_ = command.MarkFlagRequired(name) // fails only for an unknown flag
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *days < 1 {
			return cli.Usagef("--days %d: must be at least 1", *days)
		}
		valid := pki.Days(*days)
		save, err := issue(valid)
		if err != nil {
			return err
		}
		files, err := save(*out)
		if err != nil {
			return err
		}
		for _, file := range files {
			fmt.Fprintln(command.OutOrStdout(), file)
		}
		fmt.Fprintf(command.OutOrStdout(), "valid until %s\n", valid.Until.UTC().Format(time.DateOnly))
		return nil
	}
	return command
}

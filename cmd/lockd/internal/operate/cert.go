package operate

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/certs"
)

// Default validity of certificates, in days.
const (
	caDays   = 3650
	certDays = 365
)

const certHelp = `Issue TLS certificates for nodes and clients. To use your own CA instead, see
docs/access.md.

1. Create a CA, once, on a host that is not a node. Keep ca/ca-key.pem secret.
     lockd cert ca --out ca
2. Issue a certificate for each node, listing every name and address at which
   clients reach it, and copy the directory to the node:
     lockd cert node --ca ca --id n1 --host 10.0.0.1,n1.example --out n1
     lockd serve --node-id n1 --tls-ca n1/ca.pem --tls-cert n1/cert.pem \
       --tls-key n1/key.pem ...
3. Give each client ca.pem and a certificate (or, with a policy, a token):
     lockd cert client --ca ca --name deploy --out deploy
     lockd run --ca deploy/ca.pem --cert deploy/cert.pem --key deploy/key.pem ...

No file is ever overwritten. To renew a certificate, issue it into a new
directory and move cert.pem and key.pem over the old ones. Nodes and clients
reload them within seconds.`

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
	}, caDays, func(valid certs.Period) (saver, error) {
		a, err := certs.NewCA(valid)
		return a.Save, cli.WithExitCode(err)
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
	return signing(command, func(a *certs.CA, valid certs.Period) (certs.Pair, error) {
		return a.Node(id, hosts, valid)
	}, "id", "host")
}

func newCertClient() *cobra.Command {
	var name string
	command := &cobra.Command{
		Use:     "client --ca DIR --name NAME --out DIR",
		Short:   "Issue a client certificate",
		Long:    "Issue a certificate that identifies a client as NAME.",
		Example: "  lockd cert client --ca ca --name deploy --out deploy",
	}
	command.Flags().StringVar(&name, "name", "", "`NAME` of the client")
	return signing(command, func(a *certs.CA, valid certs.Period) (certs.Pair, error) {
		return a.Client(name, valid)
	}, "name")
}

// signing makes command issue a certificate signed by the CA in --ca.
func signing(
	command *cobra.Command, issue func(*certs.CA, certs.Period) (certs.Pair, error), required ...string,
) *cobra.Command {
	caDir := command.Flags().String("ca", "", "`DIR` of the CA, from lockd cert ca")
	return issuing(command, certDays, func(valid certs.Period) (saver, error) {
		a, err := certs.OpenCA(*caDir)
		if err != nil {
			return nil, cli.Usagef("--ca: %w", err)
		}
		pair, err := issue(a, valid)
		if err != nil {
			return nil, cli.Usagef("%w", err)
		}
		return func(dir string) (certs.Files, error) { return pair.Save(dir, a) }, nil
	}, append(required, "ca")...)
}

// A saver writes a certificate and its related files to a directory.
type saver func(dir string) (certs.Files, error)

// issuing makes command issue a certificate that is valid for --days, and save it in --out.
func issuing(
	command *cobra.Command, usualDays int, issue func(certs.Period) (saver, error), required ...string,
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
		valid := certs.Days(*days)
		save, err := issue(valid)
		if err != nil {
			return err
		}
		files, err := save(*out)
		if err != nil {
			return cli.Usagef("--out: %w", err)
		}
		for _, file := range []string{files.CA, files.Cert, files.Key} {
			if file != "" {
				fmt.Fprintln(command.OutOrStdout(), file)
			}
		}
		fmt.Fprintf(command.OutOrStdout(), "valid until %s\n", valid.Until.UTC().Format(time.DateOnly))
		return nil
	}
	return command
}

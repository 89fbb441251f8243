package operate

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/transport/certs"
)

// Days for which certificates are valid by default.
const (
	authorityDays = 3650
	certDays      = 365
)

const certHelp = `cert makes the certificates with which nodes and clients use TLS. Whoever has an
authority already can use that instead: docs/operating.md shows how.

  1. Make an authority, once, on a machine that is not a node:
       lockd cert ca --out ca
     ca/ca-key.pem is its key. Whoever has it can join the cluster: keep it safe.
  2. Make a certificate for each node, with all names and addresses at which clients
     reach it, and copy the directory to the node:
       lockd cert node --ca ca --id n1 --host 10.0.0.1,n1.example --out n1
       lockd serve --node-id n1 --tls-ca n1/ca.pem --tls-cert n1/cert.pem --tls-key n1/key.pem ...
  3. Clients need ca.pem and a certificate, or with a policy a token:
       lockd cert client --ca ca --name deploy --out deploy
       lockd run --ca deploy/ca.pem --cert deploy/cert.pem --key deploy/key.pem ...

Nothing is overwritten. To renew a certificate, make it in a new directory, and move its
cert.pem and key.pem over the old ones: nodes and clients read them again within some
seconds.`

func newCert() *cobra.Command {
	command := &cobra.Command{
		Use:   "cert",
		Short: "Issue certificates for nodes and clients",
		Long:  certHelp,
		RunE:  func(command *cobra.Command, _ []string) error { return command.Help() },
		// Not from the environment: LOCKD_CA is a file of clients, and LOCKD_NAME a lock.
		PersistentPreRunE: func(*cobra.Command, []string) error { return nil },
	}
	command.AddCommand(newCertAuthority(), newCertNode(), newCertClient())
	return command
}

func newCertAuthority() *cobra.Command {
	return issuing(&cobra.Command{
		Use:     "ca --out DIR",
		Short:   "Make an authority, which signs certificates",
		Long:    "ca makes an authority: DIR/ca.pem, which nodes and clients need, and DIR/ca-key.pem, which\nnobody else may get.",
		Example: "  lockd cert ca --out ca",
	}, authorityDays, func(valid certs.Period) (saver, error) {
		a, err := certs.NewCA(valid)
		return a.Save, cli.WithExitCode(err)
	})
}

func newCertNode() *cobra.Command {
	var id string
	var hosts []string
	command := &cobra.Command{
		Use:   "node --ca DIR --id ID --host HOST,... --out DIR",
		Short: "Issue the certificate of a node",
		Long: `node issues the certificate of the node with --node-id ID. HOST are the names and IP
addresses at which clients reach it; that of --advertise must be among them.`,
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
		Short:   "Issue the certificate of a client",
		Long:    "client issues the certificate by which nodes know a client as NAME.",
		Example: "  lockd cert client --ca ca --name deploy --out deploy",
	}
	command.Flags().StringVar(&name, "name", "", "`NAME` of the client")
	return signing(command, func(a *certs.CA, valid certs.Period) (certs.Pair, error) {
		return a.Client(name, valid)
	}, "name")
}

// signing has a command issue a certificate by the authority in --ca.
func signing(command *cobra.Command, issue func(*certs.CA, certs.Period) (certs.Pair, error), required ...string) *cobra.Command {
	authority := command.Flags().String("ca", "", "`DIR` of the authority, from lockd cert ca")
	return issuing(command, certDays, func(valid certs.Period) (saver, error) {
		a, err := certs.OpenCA(*authority)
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

// A saver saves a certificate and what belongs to it in a directory.
type saver func(dir string) (certs.Files, error)

// issuing has a command issue a certificate for --days, and save it in --out.
func issuing(command *cobra.Command, usualDays int, issue func(certs.Period) (saver, error), required ...string) *cobra.Command {
	flags := command.Flags()
	flags.SortFlags = false
	out := flags.String("out", "", "write the files to `DIR`, which is made if it is missing")
	days := flags.Int("days", usualDays, "valid for so many days")
	for _, name := range append(required, "out") {
		_ = command.MarkFlagRequired(name) // there is such a flag
	}
	command.RunE = func(command *cobra.Command, _ []string) error {
		if *days < 1 {
			return cli.Usagef("--days %d: at least 1", *days)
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

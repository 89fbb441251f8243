package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/internal/expiry"
	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// Expiring is like certs.Credentials.Expiring, for the client's files as they are now.
func (s *Service) Expiring(now time.Time) (text string, step int) {
	files := s.tls
	if s.backend != "" {
		u, err := urlquery.Parse(s.backend)
		if err != nil || u.Scheme != remote.Scheme {
			return "", 0
		}
		_, o, _ := remote.ParseURL(u) // Open reports the error
		files = o.TLS
	}
	w := expiry.OfClient(expiry.Read(files.Cert), expiry.Read(files.CA), now)
	return w.Text, w.Step
}

// WatchCertificate warns on standard error if a client command's certificate expires soon, now or
// before the command's context ends. Call it after Configure. It ignores --quiet, because cron's
// mail might be the only way to reach the operator.
func WatchCertificate(command *cobra.Command) {
	file := configFileOf(command.Flags())
	if file == nil || file.service.NoExpiryWarning {
		return
	}
	stderr := command.ErrOrStderr()
	run := expiry.Watch(command.Context(), file.service.Expiring, func(problem string) {
		if problem != "" {
			fmt.Fprintf(stderr, "%s: warning: %s: %s\n", command.Root().Name(), problem, expiry.Remedy)
		}
	})
	go run()
}

//go:build unix

package servers

import (
	"log"
	"os"
	"os/exec"
	"testing"
)

const replicaVariable = "TEST_REPLICA"

// Replica starts the test binary as an application that finds this cluster through the empty URL.
// The package's TestMain must call MainOrReplica.
func (c *Lockd) Replica(t *testing.T, args ...string) *Process {
	t.Helper()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), replicaVariable+"=1", "LOCKD_ENDPOINTS="+c.Nodes.Endpoints())
	return LaunchCmd(t, cmd)
}

// MainOrReplica runs the tests or, in a process that Lockd.Replica has started, the application.
func MainOrReplica(m *testing.M, application func(args []string) error) {
	if os.Getenv(replicaVariable) == "" {
		m.Run()
	} else if err := application(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

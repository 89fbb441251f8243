//go:build linux

package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
)

func certificateFaults() []Fault {
	possible := func(r *Rig) error {
		if r.trust == nil {
			return errors.New("the nodes must have certificates: --workload certificates")
		}
		return nil
	}
	return []Fault{
		{Name: "certificate-rotation", target: targetProcess, probe: possible, begin: replaceCertificates},
		{Name: "ca-rotation", target: targetProcess, probe: possible, begin: replaceCA},
	}
}

// reloadTime is how long nodes and clients may take to reload changed files.
const reloadTime = 3 * time.Second

func replaceCertificates(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	return r.Start, idsOf(r.Nodes), r.replaceStep(rng, func() error { return r.replaceAll(r.trust.ca) })
}

// replaceCA follows the documented procedure: trust both CAs, switch all certificates to the
// new CA, then stop trusting the old one.
func replaceCA(_ context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
	next, err := pki.NewCA(pki.Days(9))
	if err != nil {
		return nil, "", err
	}
	err = errors.Join(
		r.replaceStep(rng, func() error { return r.trust.trustOnly(r.trust.ca, next) }),
		r.replaceStep(rng, func() error { return r.replaceAll(next) }),
		r.replaceStep(rng, func() error { return r.trust.trustOnly(next) }),
	)
	r.trust.ca = next
	return r.Start, idsOf(r.Nodes), err
}

// replaceStep changes files and waits for them to be reloaded. It then kills and restarts a node,
// to force it and its clients to reconnect.
func (r *Rig) replaceStep(rng *rand.Rand, change func() error) error {
	if err := change(); err != nil {
		return err
	}
	time.Sleep(reloadTime)
	n := r.Nodes[rng.IntN(len(r.Nodes))]
	n.stop(syscall.SIGKILL, stopTimeout)
	return n.start()
}

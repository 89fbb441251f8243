package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/lockd-io/lockd/lockapi/backend"
)

var _ backend.Diagnoser = internalNode{}

// Diagnose implements backend.Diagnoser. It describes the error of Health, with the addresses at
// which a node without a leader looks for the other members.
func (n internalNode) Diagnose() error {
	err := n.Health()
	if err == nil || errors.Is(err, backend.ErrClosed) {
		return nil
	}
	text := fmt.Sprintf("node %s at %s is not ready: %s", n.cfg.ID, n.address,
		strings.TrimPrefix(err.Error(), "cluster: "))
	var others []string
	for _, m := range n.members.Members() {
		if m.ID != n.cfg.ID {
			others = append(others, m.ID+" at "+m.Address)
		}
	}
	if leader, _ := n.Leader(); leader == "" && others != nil {
		text += " (the other members are " + strings.Join(others, ", ") + ")"
	}
	return errors.New(text)
}

// ReportOutages implements backend.Diagnoser.
func (n internalNode) ReportOutages(l *slog.Logger) (stop func()) { return n.outages.Subscribe(l) }

package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// isManual implements api.HolderView.Manual. No command depends on it.
//
// A value cannot say who wrote it, because a Redis client can store any JSON. But only an acquire
// gives a value hold a key (manual_hold.go), and backups keep that.
func (g *grant) isManual() bool {
	return g.kind == holderValue && (g.key != api.Nonce{} || g.doubt == doubtCarried && isEarlierNote(g.owner))
}

// isEarlierNote reports whether a value is exactly what earlier formats stored, without a key, for
// a manual hold or a Terraform run.
func isEarlierNote(value string) bool {
	return (strings.HasPrefix(value, keyHashMark) || strings.HasPrefix(value, `{"ID":"`)) &&
		strings.Contains(value, `,"Who":"`) &&
		(strings.Contains(value, `,"Operation":"hold"`) || strings.Contains(value, `,"Operation":"OperationType`))
}

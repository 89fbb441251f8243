package backup

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// ErrUncarried means that a backup of an earlier format has a hold which no cluster can keep now.
// Its holder has no session, so it would never learn that the hold has ended.
var ErrUncarried = errors.New("prefix locks no longer exist")

// uncarriedListed bounds the names in an error.
const uncarriedListed = 10

// convert reads the snapshot of an earlier format.
func (b *Backup) convert(from io.Reader) error {
	return fsmbug.Catch("converting a backup", func() (err error) {
		b.State, b.Conversion, err = fsm.RestoreEarlier(from)
		return err
	})
}

// Uncarried returns the holds without a session that the state lacks.
func (b *Backup) Uncarried() []fsm.Carried {
	if b.Conversion == nil {
		return nil
	}
	return b.Conversion.Uncarried
}

// CheckDropped returns an error that wraps ErrUncarried unless dropped names all uncarried holds.
func (b *Backup) CheckDropped(dropped []string) error {
	var left []string
	for _, h := range b.Uncarried() {
		//fault:uncarried-hold-is-dropped false
		if !slices.Contains(dropped, h.Name) {
			left = append(left, fmt.Sprintf("%q", h.Name))
		}
	}
	if len(left) == 0 {
		return nil
	}
	if more := len(left) - uncarriedListed; more > 0 {
		left = append(left[:uncarriedListed], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%w, so the holds of %s cannot be restored: see their holders with lockd snapshot inspect, "+
		"make sure that they have finished, and pass --drop-hold NAME to lockd snapshot restore for each",
		ErrUncarried, strings.Join(left, ", "))
}

package remote

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLastAnswerIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Backend{ctx: t.Context(), book: newAddressBook([]string{"a:1"})}
		b.names = namesOf(b.book.given)
		for _, step := range []struct {
			takes       time.Duration
			hosts, want []string // without hosts, the lookup fails
		}{
			{0, nil, []string{"a:1"}},
			{0, []string{"10.0.0.1", "10.0.0.2"}, []string{"10.0.0.1:1", "10.0.0.2:1"}},
			{0, nil, []string{"10.0.0.1:1", "10.0.0.2:1"}},
			{time.Second, []string{"10.0.0.3"}, []string{"10.0.0.1:1", "10.0.0.2:1"}},
			{0, nil, []string{"10.0.0.3:1"}},
			{lookupWait / 2, []string{"10.0.0.4"}, []string{"10.0.0.4:1"}},
			{time.Minute, nil, []string{"10.0.0.4:1"}},
		} {
			b.options.lookup = func(context.Context, string) ([]string, error) {
				time.Sleep(step.takes)
				if step.hosts == nil {
					return nil, errors.New("no such host")
				}
				return step.hosts, nil
			}
			b.lookUp("a:1")
			synctest.Wait()
			var got []string
			for _, address := range b.addressesOf("a:1") {
				got = append(got, b.route(t.Context(), address))
			}
			assert.Equal(t, step.want, got)
			b.work.Wait()
		}
	})
}

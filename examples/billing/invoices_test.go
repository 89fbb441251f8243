package main

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
	"github.com/lockd-io/lockd/lockapi/locktest"
)

func TestFormerLeaderIsRejected(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) { // time.Sleep takes no real time in here
		locks := locktest.New(t)
		elect := func() lockapi.Token {
			grant, err := locks.Client().Mutex("invoicer").Acquire(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return grant.Token
		}
		former := elect()
		locks.Lose("invoicer")
		current := elect()

		if err := issueInvoice(current); err != nil {
			t.Errorf("the current leader got %v, want no error", err)
		}
		if err := issueInvoice(former); !errors.Is(err, fence.ErrStale) {
			t.Errorf("the former leader got %v, want ErrStale", err)
		}
	})
}

package session_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// paged returns short pages, which edit may change.
type paged struct {
	backend.Backend
	edit  func(*backend.View)
	pages int
}

func (p *paged) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	p.pages++
	if p.pages > 20 {
		return backend.View{}, errors.New("too many pages")
	}
	q.Limit = 2
	v, err := p.Backend.Inspect(ctx, q)
	p.edit(&v)
	return v, err
}

// Resume reads every page once. The grants keep their deadlines, and the waits their arguments.
func TestResumeReadsAllPages(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const n = 5
		path := sessionFile(t)
		old, l := w.Client(filed(path))
		for i := range n {
			x, y := lockapi.Exclusive(fmt.Sprint("x", i)), lockapi.Exclusive(fmt.Sprint("y", i))
			w.Take(old.All(x, y).WithMaxHold(time.Duration(i+1) * time.Minute).Acquire)
			w.dying(old.Some(1, x, y).WithOwner("me").WithMinHold(time.Second).WithMaxHold(time.Hour).Acquire)
		}
		l.Cut()
		for _, edit := range []func(*backend.View){
			func(v *backend.View) { v.Session = nil },
			func(v *backend.View) { v.Session.Grants, v.Session.Waits = nil, nil },
		} {
			c := w.clientOf(&paged{Backend: w.Machine.Another(), edit: edit}, filed(path))
			if _, err := c.Resume(w.Ctx); !errors.Is(err, lockapi.ErrUnsupported) {
				t.Errorf("a malformed page: %v", err)
			}
		}
		b := &paged{Backend: w.Machine.Another(), edit: func(*backend.View) {}}
		found := w.resume(w.clientOf(b, filed(path)))
		if len(found.Grants) != n || len(found.Waits) != n || b.pages != 6 {
			t.Fatalf("%d grants and %d waits in %d pages", len(found.Grants), len(found.Waits), b.pages)
		}
		for i, wait := range found.Waits {
			<-found.Grants[i].Context().Done()
			if early := time.Duration(i+1)*time.Minute - w.Now(); early < time.Second || early > 2*time.Second {
				t.Errorf("grant %d ended %v before its max hold", i, early)
			}
			if wait.Owner() != "me" || wait.MinHold() != time.Second || wait.MaxHold() != time.Hour {
				t.Errorf("wait %d: %q, %v, %v", i, wait.Owner(), wait.MinHold(), wait.MaxHold())
			}
			if held := w.Take(wait.Acquire).Held(); len(held) != 1 || held[0].Name != fmt.Sprint("x", i) {
				t.Errorf("wait %d got %+v", i, held)
			}
		}
	})
}

package session

import (
	"fmt"
	"math"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// afterAll is higher than any grant ID or sequence number.
const afterAll = math.MaxUint64 - 1

// readContents reads the session's waits and then its grants, page by page.
func (s *Session) readContents(left *api.SessionView) error {
	q := backend.Query{Session: s.id, Secret: s.secret, Limit: backend.PageMax, AfterGrant: afterAll}
	for _, of := range [...]string{"waits", "grants"} {
		for more := true; more; {
			v, err := s.client.Inspect(s.ctx, q)
			if err != nil {
				return err
			}
			page := v.Session
			if page == nil {
				return fmt.Errorf("%w: the backend cannot list what a session holds", backend.ErrUnsupported)
			}
			if v.More && len(page.Grants) == 0 && len(page.Waits) == 0 {
				return fmt.Errorf("%w: the backend returned an empty page", backend.ErrUnsupported)
			}
			grants, waits := append(left.Grants, page.Grants...), append(left.Waits, page.Waits...)
			if of == "waits" {
				q.AfterWait = lastWait(page, q.AfterWait)
			} else {
				waits = left.Waits
				q.AfterGrant = lastGrant(page, q.AfterGrant)
				s.foundAt = v.Index
			}
			*left, more = *page, v.More
			left.Grants, left.Waits = grants, waits
		}
		q.AfterGrant, q.AfterWait = 0, afterAll
	}
	return nil
}

func lastWait(page *api.SessionView, before api.Seq) api.Seq {
	if n := len(page.Waits); n > 0 {
		return page.Waits[n-1].Seq
	}
	return before
}

func lastGrant(page *api.SessionView, before api.GrantID) api.GrantID {
	if n := len(page.Grants); n > 0 {
		return page.Grants[n-1].Grant
	}
	return before
}

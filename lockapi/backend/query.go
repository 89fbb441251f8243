package backend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// pageDefault is the page size if Limit is 0.
	pageDefault = 100
	// PageMax is the largest page size, which keeps a response within the message size limit.
	PageMax = 1000
)

// Validate checks the query. The error is ErrInvalid.
func (q Query) Validate() error {
	switch {
	case q.Limit < 0 || q.Limit > PageMax:
		return fmt.Errorf("%w: a page has 1 to %d locks, not %d", ErrInvalid, PageMax, q.Limit)
	case q.Name != "" && !api.ValidName(q.Name),
		!api.ValidText(q.Prefix, api.NameSizeMax), !api.ValidText(q.After, api.NameSizeMax):
		return fmt.Errorf("%w (%s)", ErrInvalid, api.LimitName)
	case q.Jobs && q.Brief:
		return fmt.Errorf("%w: a query for jobs cannot be brief", ErrInvalid)
	}
	return nil
}

// PageSize returns Limit, or its default.
func (q Query) PageSize() int { return cmp.Or(q.Limit, pageDefault) }

// Page returns the sorted page of names that the query selects, for backends without a state
// machine. It can modify names.
func (q Query) Page(names []string) (page []string, more bool) {
	names = slices.DeleteFunc(names, func(name string) bool {
		return name <= q.After || !strings.HasPrefix(name, q.Prefix)
	})
	slices.Sort(names)
	names = slices.Compact(names)
	limit := q.PageSize()
	return names[:min(limit, len(names))], len(names) > limit
}

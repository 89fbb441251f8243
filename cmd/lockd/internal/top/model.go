package top

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/web/overview"
)

// calm is how long the list keeps its order after the selection has moved, so that the user opens
// the lock that they see.
const calm = 5 * time.Second

// far exceeds the length of any list or line.
const far = 1 << 20

// An order is the sort key of the lock list.
type order int

const (
	byTraffic order = iota
	byQueue
	byName
)

// A model is the state of the display. It depends on neither a terminal nor a clock.
type model struct {
	width, height int // of the terminal

	page    *overview.Page
	told    time.Time // when the page arrived
	trouble error     // why no newer page arrives

	order  order
	places []string  // lock names in display order
	sorted time.Time // when they were last sorted
	filter string    // show only names that contain it
	typing bool      // the user is editing the filter

	chosen string // the selected lock
	moved  bool   // the user has moved the selection; otherwise it stays on the first row
	place  int    // the selected row, in case its lock disappears

	clients bool   // show clients instead of locks
	opened  string // the lock shown in detail, or ""
	asked   string // the lock whose details the page contains
	over    bool
}

func (m *model) hear(n update, now time.Time) {
	if m.trouble = n.err; n.page == nil {
		return
	}
	m.page, m.asked, m.told = n.page, n.lock, now
	if !m.moved || now.Sub(m.sorted) >= calm {
		m.sort(now)
		return
	}
	for _, l := range m.page.Locks { // append new locks until the next sort
		if !slices.Contains(m.places, l.Name) {
			m.places = append(m.places, l.Name)
		}
	}
	m.settle()
}

func (m *model) sort(now time.Time) {
	sorted := slices.Clone(m.page.Locks)
	slices.SortFunc(sorted, func(a, b overview.Lock) int {
		traffic, queue := cmp.Compare(b.Grants, a.Grants), cmp.Compare(b.WaiterCount, a.WaiterCount)
		switch m.order {
		case byTraffic:
			return cmp.Or(traffic, queue, cmp.Compare(a.Name, b.Name))
		case byQueue:
			return cmp.Or(queue, traffic, cmp.Compare(a.Name, b.Name))
		}
		return cmp.Compare(a.Name, b.Name)
	})
	m.places = m.places[:0:0]
	for _, l := range sorted {
		m.places = append(m.places, l.Name)
	}
	m.sorted = now
	m.settle()
}

// rows returns the locks to list, filtered and in order.
func (m *model) rows() []overview.Lock {
	known := make(map[string]overview.Lock, len(m.page.Locks))
	for _, l := range m.page.Locks {
		known[l.Name] = l
	}
	var rows []overview.Lock
	for _, name := range m.places {
		if l, is := known[name]; is && strings.Contains(strings.ToLower(name), strings.ToLower(m.filter)) {
			rows = append(rows, l)
		}
	}
	return rows
}

// settle keeps the selection valid after the rows have changed.
func (m *model) settle() {
	rows := m.rows()
	at := slices.IndexFunc(rows, func(l overview.Lock) bool { return l.Name == m.chosen })
	if at < 0 {
		at = m.place
	}
	if !m.moved {
		at = 0
	}
	m.choose(rows, at)
}

func (m *model) choose(rows []overview.Lock, at int) {
	m.place, m.chosen = max(0, min(at, len(rows)-1)), ""
	if len(rows) > 0 {
		m.chosen = rows[m.place].Name
	}
}

// open shows a lock's details, if the name is valid.
func (m *model) open(name string) {
	if fsm.ValidName(name) {
		m.opened = name
	}
}

// now returns the current machine time in milliseconds.
func (m *model) now(at time.Time) int64 { return m.page.Now + at.Sub(m.told).Milliseconds() }

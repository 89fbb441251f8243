package top

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// reorderDelay is how long the list keeps its order after the selection has moved, so that the user
// opens the lock that they see.
const reorderDelay = 5 * time.Second

// unlimited exceeds the length of any list or line.
const unlimited = 1 << 20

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

	page     *overview.Page
	received time.Time // when the page arrived
	heard    time.Time // when the node last sent it, or a heartbeat
	err      error     // why no newer page arrives

	order  order
	names  []string  // lock names in display order
	sorted time.Time // when they were last sorted
	filter string    // show only names that contain it
	typing bool      // the user is editing the filter

	selection string // the selected lock
	moved     bool   // the user has moved the selection; otherwise it stays on the first row
	cursor    int    // the selected row, in case its lock disappears

	clients  bool   // show clients instead of locks
	opened   string // the lock shown in detail, or ""
	detailed string // the lock whose details the page contains
	quit     bool
}

func (m *model) apply(n update, now time.Time) {
	m.err = n.err
	if n.err == nil {
		m.heard = now
	}
	if n.page == nil {
		return
	}
	m.page = n.page
	m.detailed = n.lock
	m.received = now
	if !m.moved || now.Sub(m.sorted) >= reorderDelay {
		m.sort(now)
		return
	}
	for _, l := range m.page.Locks { // append new locks until the next sort
		if !slices.Contains(m.names, l.Name) {
			m.names = append(m.names, l.Name)
		}
	}
	m.fixSelection()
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
		default:
			return cmp.Compare(a.Name, b.Name)
		}
	})
	m.names = m.names[:0:0]
	for _, l := range sorted {
		m.names = append(m.names, l.Name)
	}
	m.sorted = now
	m.fixSelection()
}

// rows returns the locks to list, filtered and in order.
func (m *model) rows() []overview.Lock {
	known := make(map[string]overview.Lock, len(m.page.Locks))
	for _, l := range m.page.Locks {
		known[l.Name] = l
	}
	var rows []overview.Lock
	for _, name := range m.names {
		if l, is := known[name]; is && strings.Contains(strings.ToLower(name), strings.ToLower(m.filter)) {
			rows = append(rows, l)
		}
	}
	return rows
}

// fixSelection keeps the selection valid after the rows have changed.
func (m *model) fixSelection() {
	rows := m.rows()
	at := slices.IndexFunc(rows, func(l overview.Lock) bool { return l.Name == m.selection })
	if at < 0 {
		at = m.cursor
	}
	if !m.moved {
		at = 0
	}
	m.selectRow(rows, at)
}

func (m *model) selectRow(rows []overview.Lock, at int) {
	m.cursor, m.selection = max(0, min(at, len(rows)-1)), ""
	if len(rows) > 0 {
		m.selection = rows[m.cursor].Name
	}
}

// open shows a lock's details, if the name is valid.
func (m *model) open(name string) {
	if api.ValidName(name) {
		m.opened = name
	}
}

// now returns the current machine time in milliseconds. It stops while the page is not current.
func (m *model) now(at time.Time) int64 {
	switch {
	case m.page.Unconfirmed != nil:
		return m.page.Now
	case m.isSilent(at):
		at = m.heard
	}
	return m.page.Now + at.Sub(m.received).Milliseconds()
}

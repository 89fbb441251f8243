package top

import (
	"time"
	"unicode/utf8"

	"github.com/gdamore/tcell/v2"
)

// press handles a key press.
func (m *model) press(e *tcell.EventKey, now time.Time) {
	key, char := e.Key(), rune(0)
	if key == tcell.KeyRune {
		char = e.Rune()
	}
	switch {
	case key == tcell.KeyCtrlC, char == 'q' && !m.typing:
		m.quit = true
	case m.typing:
		m.edit(key, char, now)
	case m.opened != "" || m.clients:
		if key == tcell.KeyEscape || key == tcell.KeyEnter || isBackspace(key) || char == 'c' {
			m.opened, m.clients = "", false
		}
	case key == tcell.KeyEnter:
		m.open(m.selection)
	case key == tcell.KeyEscape:
		m.filter = ""
		m.fixSelection()
	case char == '/':
		m.typing, m.moved = true, false
	case char == 't', char == 'w', char == 'n':
		m.order, m.moved = map[rune]order{'t': byTraffic, 'w': byQueue, 'n': byName}[char], false
		m.sort(now)
	case char == 'c':
		m.clients = true
	case char == 'j':
		m.move(tcell.KeyDown, now)
	case char == 'k':
		m.move(tcell.KeyUp, now)
	default:
		m.move(key, now)
	}
}

func isBackspace(key tcell.Key) bool { return key == tcell.KeyBackspace || key == tcell.KeyBackspace2 }

// edit handles a key press while the user types a filter.
func (m *model) edit(key tcell.Key, char rune, now time.Time) {
	switch {
	case key == tcell.KeyEnter && m.filter != "" && m.selection == "": // an unlisted lock
		m.open(m.filter)
		m.typing, m.filter = false, ""
	case key == tcell.KeyEnter:
		m.typing = false
	case key == tcell.KeyEscape:
		m.typing, m.filter = false, ""
	case isBackspace(key):
		_, last := utf8.DecodeLastRuneInString(m.filter)
		m.filter = m.filter[:len(m.filter)-last]
	case char != 0:
		m.filter += string(char)
		m.moved = false
	default:
		m.move(key, now)
	}
	m.fixSelection()
}

// move moves the selection, and freezes the order of the rows for a while.
func (m *model) move(key tcell.Key, now time.Time) {
	step := map[tcell.Key]int{
		tcell.KeyUp: -1, tcell.KeyPgUp: -m.height / 2, tcell.KeyHome: -unlimited,
		tcell.KeyDown: 1, tcell.KeyPgDn: m.height / 2, tcell.KeyEnd: unlimited,
	}[key]
	if step == 0 {
		return
	}
	m.sorted, m.moved = now, key != tcell.KeyHome
	m.selectRow(m.rows(), m.cursor+step)
}

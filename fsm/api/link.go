package api

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Link is one edge of a wait-for cycle: Waiter wants Name, which Blocker holds or requested
// first. Blocker is the next link's Waiter, or keeps the lock until that wait ends.
type Link struct {
	Name    string
	Mode    Mode // requested by the waiter
	Waiter  Party
	Blocker Party
	Has     Mode // held or requested by the blocker
	Waits   bool // the blocker is not a holder, but is ahead in the queue
}

// A Party is the public description of a holder.
type Party struct {
	Session SessionID // ReservedSession if it has none
	Label   string    // of the session
	Owner   string
}

// String describes the link in a sentence.
func (l Link) String() string {
	if l.Name == "" {
		return "blocked at a lock that you have no right to read"
	}
	how := map[Mode]string{Exclusive: "", Shared: " (shared)", Counted: " (permits)"}
	if l.Waits {
		return fmt.Sprintf("%s waits for %q%s, and %s%s is ahead of it in the queue",
			l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
	}
	return fmt.Sprintf("%s waits for %q%s, held by %s%s", l.Waiter, l.Name, how[l.Mode], l.Blocker, how[l.Has])
}

// String names a party by its label and owner, or by its session.
func (p Party) String() string {
	switch {
	case p.Label != "" && p.Owner != "":
		return p.Label + " (" + p.Owner + ")"
	case p.Label != "" || p.Owner != "":
		return p.Label + p.Owner
	case p.Session == ReservedSession:
		return "a client without a session"
	}
	return "session " + p.Session.String()
}

func encodeLinks(links []Link) string {
	x := codec.Coder[[]byte]{}
	codeLinks(&x, &links)
	return string(x.Out)
}

func decodeLinks(body string) (links []Link, ok bool) {
	x := codec.Coder[[]byte]{In: []byte(body), Reads: true}
	codeLinks(&x, &links)
	return links, !x.Bad && len(x.In) == 0 && len(links) > 0
}

func codeLinks(x *codec.Coder[[]byte], links *[]Link) {
	for i := range codec.Length(x, links, LinksMax) {
		l := &(*links)[i]
		x.Text(&l.Name, NameSizeMax)
		codec.Number(x, &l.Mode)
		l.Waiter.code(x)
		l.Blocker.code(x)
		codec.Number(x, &l.Has)
		x.Flag(&l.Waits)
	}
}

func (p *Party) code(x *codec.Coder[[]byte]) {
	codec.Number(x, &p.Session)
	x.Text(&p.Label, LabelSizeMax)
	x.Text(&p.Owner, ShownSizeMax)
}
